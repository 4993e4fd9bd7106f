//! The protocols against botocore's own: every operation of services that don't speak JSON alone, with values made from a seed.
#![allow(clippy::unwrap_used, clippy::expect_used, missing_docs)]

use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, Output};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_protocols::{Model, Protocol, Sent};
use serde_json::{Value, json};

/// `DRYDOCK_TEST_ROUND_TRIP_SEED` takes its place.
const SEED: &str = "1";

fn python(arguments: &[&str]) -> Output {
    Command::new("python3").args(arguments).env("PYTHONDONTWRITEBYTECODE", "1").output().unwrap()
}

fn script(verb: &str, file: &Path, seed: &str) {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/round_trip.py");
    let ran = python(&[script, verb, file.to_str().unwrap(), seed]);
    assert!(ran.status.success(), "seed {seed}: {}", String::from_utf8_lossy(&ran.stderr));
}

fn protocol(name: &str) -> Protocol {
    match name {
        "query" => Protocol::Query,
        "ec2" => Protocol::Ec2,
        "smithy-rpc-v2-cbor" => Protocol::Cbor,
        "rest-json" => Protocol::RestJson,
        "rest-xml" => Protocol::RestXml,
        other => panic!("{other}?"),
    }
}

#[test]
#[ignore = "needs boto3"]
fn botocore_is_understood_and_understands() {
    let seed = std::env::var("DRYDOCK_TEST_ROUND_TRIP_SEED").unwrap_or_else(|_| SEED.to_owned());
    let folder = tempfile::tempdir().unwrap();
    let (cases, answers) = (folder.path().join("cases"), folder.path().join("answers"));
    script("make", &cases, &seed);
    let cases = std::fs::read_to_string(cases).unwrap();
    let cases: Vec<Value> = cases.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let text = |case: &'_ Value, member: &str| case[member].as_str().unwrap().to_owned();
    let (tables, cases): (Vec<Value>, Vec<Value>) = cases.into_iter().partition(|case| case.get("table").is_some());
    let tables: Vec<(String, String)> =
        tables.iter().map(|table| (text(table, "service"), text(table, "table"))).collect();
    let models: BTreeMap<&str, Model<'_>> =
        tables.iter().map(|(service, table)| (service.as_str(), Model::read(table).unwrap())).collect();
    let mut written = String::new();
    for case in &cases {
        let (model, operation) = (&models[case["service"].as_str().unwrap()], &text(case, "operation"));
        let protocol = protocol(case["protocol"].as_str().unwrap());
        let body = STANDARD.decode(text(case, "body")).unwrap();
        let target = text(case, "target");
        let (path, query) = target.split_once('?').unwrap_or((&target, ""));
        let headers: Vec<(String, String)> = serde_json::from_value(case["headers"].clone()).unwrap();
        let headers: Vec<(&str, &str)> = headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        if matches!(protocol, Protocol::RestJson | Protocol::RestXml) {
            let found = model.operation_at(&text(case, "method"), path, query);
            assert_eq!(found, Some(operation.as_str()), "{target}");
        }
        let read = protocol.read(model, operation, &Sent { path, query, headers: &headers, body: &body });
        let read = read.unwrap_or_else(|refused| panic!("seed {seed}, {protocol:?} {operation}: {refused}"));
        let read: Value = serde_json::from_slice(&read).unwrap();
        assert_eq!(read, case["document"], "seed {seed}, {protocol:?} {operation}");
        let answer = protocol.answer(model, operation, case["answer"].to_string().into_bytes(), "some-id").unwrap();
        let body = STANDARD.encode(answer.body);
        written.push_str(&json!({ "status": answer.status, "headers": answer.headers, "body": body }).to_string());
        written.push('\n');
    }
    assert!(cases.len() > 1_000, "{} cases", cases.len());
    std::fs::write(&answers, written).unwrap();
    script("check", &answers, &seed);
}

/// An operation of AWS's model with a fixed body each, where there is no Python.
const TABLE: &str = "\
service http://ec2.amazonaws.com/doc/2016-11-15
operation DescribeVpcs Request Result
operation DeleteRole Request -
exception NoSuchEntityException NoSuchEntity 404
Request VpcIds:VpcId:VpcId=[VpcId]s MaxResults=i Filters:Filter:Filter=[Filter]Filter Flat=[]s Map={key,value}s DryRun::dryRun=b
Filter Name=s Values:Value:Value=[item]s Within=Filter
Result NextToken::nextToken=s Vpcs:VpcSet:vpcSet=[item]Vpc Times=[]t Data=x
Vpc VpcId::vpcId=s IsDefault::isDefault=b Tags={*k,v}i";

fn read(protocol: Protocol, body: &[u8]) -> Result<Value, (String, String)> {
    let model = Model::read(TABLE).unwrap();
    let read = protocol.read(&model, "DescribeVpcs", &body.into());
    read.map(|read| serde_json::from_slice(&read).unwrap()).map_err(|error| (error.exception.to_owned(), error.message))
}

#[test]
fn forms_are_read() {
    let ec2 = "Action=DescribeVpcs&Version=2016-11-15&VpcId.2=b&VpcId.1=a&VpcId.10=c&MaxResults=5&DryRun=false\
               &Filter.1.Name=tag%3AName&Filter.1.Value.1=a+b%2Bc";
    let document = json!({
        "VpcIds": ["a", "b", "c"], "MaxResults": 5, "DryRun": false,
        "Filters": [{ "Name": "tag:Name", "Values": ["a b+c"] }],
    });
    assert_eq!(read(Protocol::Ec2, ec2.as_bytes()).unwrap(), document);
    let query = "VpcId.VpcId.1=a&Flat.1=x&Flat.2=y&Map.entry.1.key=k&Map.entry.1.value=v&Unheard.Of=1&Filter=";
    let document = json!({ "VpcIds": ["a"], "Flat": ["x", "y"], "Map": { "k": "v" }, "Filters": [] });
    assert_eq!(read(Protocol::Query, query.as_bytes()).unwrap(), document);
    assert_eq!(read(Protocol::Query, b"").unwrap(), json!({}));
    let action = drydock_protocols::action(ec2.as_bytes()).unwrap();
    assert_eq!((action.0.as_str(), action.1.as_str()), ("DescribeVpcs", "2016-11-15"));
    assert_eq!(drydock_protocols::action(b"{}"), None);
}

#[test]
fn forms_that_are_wrong_are_refused() {
    let deep = format!("Filter.1{}.Name=x", ".Within".repeat(40));
    let many: String = (0..100_001).map(|at| format!("a{at}&")).collect();
    for (form, exception, part) in [
        ("MaxResults=five", "InvalidParameterValue", "Value (five) for parameter MaxResults is invalid."),
        ("MaxResults=1&MaxResults=2", "MalformedQueryString", "appears twice"),
        ("MaxResults.1=1", "InvalidParameterValue", "without parts"),
        ("DryRun=maybe", "InvalidParameterValue", "true or false"),
        ("VpcId=a", "InvalidParameterValue", "parts"),
        ("VpcId.x=a", "InvalidParameterValue", "the number of an item"),
        ("VpcId.99999999999=a", "InvalidParameterValue", "the number of an item"),
        ("Filter.1.Colour=a", "UnknownParameter", "The parameter Filter.1.Colour is not recognized"),
        ("VpcId.1=%ff", "MalformedQueryString", "UTF-8"),
        (&deep, "MalformedQueryString", "more than 32 parts"),
        (&many, "MalformedQueryString", "more than 100000 parameters"),
    ] {
        let shown: String = form.chars().take(60).collect();
        let (found, message) = read(Protocol::Ec2, form.as_bytes()).expect_err(&shown);
        assert!(found == exception && message.contains(part), "{shown}: {found}: {message}");
    }
    assert_eq!(read(Protocol::Query, &[0xff]).unwrap_err().0, "MalformedQueryString");
}

#[test]
fn answers_are_written_in_each_protocol_s_form() {
    let model = Model::read(TABLE).unwrap();
    let answer = json!({
        "NextToken": "<&\"\r\u{1}", "Vpcs": [{ "VpcId": "a", "IsDefault": true, "Tags": { "x": 1, "y": 2 } }],
        "Times": [1_700_000_000.25, 0], "Data": "aGk=",
    });
    let written = |protocol: Protocol| {
        let bytes = protocol.answer(&model, "DescribeVpcs", answer.to_string().into_bytes(), "id").unwrap();
        String::from_utf8_lossy(&bytes.body).into_owned()
    };
    let members = "<nextToken>&lt;&amp;&quot;&#13; </nextToken><vpcSet><item><vpcId>a</vpcId><isDefault>true</isDefault>\
                   <Tags><k>x</k><v>1</v></Tags><Tags><k>y</k><v>2</v></Tags></item></vpcSet>\
                   <Times>2023-11-14T22:13:20.25Z</Times><Times>1970-01-01T00:00:00Z</Times><Data>aGk=</Data>";
    let namespace = "xmlns=\"http://ec2.amazonaws.com/doc/2016-11-15\"";
    assert_eq!(
        written(Protocol::Ec2),
        format!("<DescribeVpcsResponse {namespace}><requestId>id</requestId>{members}</DescribeVpcsResponse>")
    );
    assert_eq!(
        written(Protocol::Query),
        format!(
            "<DescribeVpcsResponse {namespace}><DescribeVpcsResult>{members}</DescribeVpcsResult><ResponseMetadata>\
             <RequestId>id</RequestId></ResponseMetadata></DescribeVpcsResponse>"
        )
    );
    let none = Protocol::Query.answer(&model, "DeleteRole", b"{}".to_vec(), "id").unwrap();
    assert!(!String::from_utf8(none.body).unwrap().contains("Result"));
    // What CBOR has is what was meant: it is read as it was written.
    let bytes = Protocol::Cbor.answer(&model, "DescribeVpcs", answer.to_string().into_bytes(), "id").unwrap().body;
    assert_eq!(read(Protocol::Cbor, &bytes).unwrap(), answer);
    assert!(Protocol::Query.answer(&model, "DescribeVpcs", b"{\"Vpcs\":5}".to_vec(), "id").is_err());
}

#[test]
fn refusals_have_each_protocol_s_form() {
    let model = Model::read(TABLE).unwrap();
    let refused = |protocol: Protocol, exception: &str, status| {
        let document = json!({ "__type": exception, "message": "a < b" });
        let refusal = protocol.refuse(&model, &document, status, "id");
        (refusal.status, String::from_utf8_lossy(&refusal.body).into_owned())
    };
    let (status, body) = refused(Protocol::Query, "NoSuchEntityException", 400);
    let error = "<Error><Type>Sender</Type><Code>NoSuchEntity</Code><Message>a &lt; b</Message></Error>";
    assert!(status == 404 && body.ends_with(&format!("{error}<RequestId>id</RequestId></ErrorResponse>")), "{body}");
    // What all services share has older names.
    let (status, body) = refused(Protocol::Query, "InvalidSignatureException", 400);
    assert!(status == 403 && body.contains("<Code>SignatureDoesNotMatch</Code>"), "{body}");
    let (status, body) = refused(Protocol::Ec2, "InvalidSignatureException", 400);
    assert!(status == 401 && body.contains("<Code>AuthFailure</Code>"), "{body}");
    assert!(refused(Protocol::Query, "InternalFailure", 500).1.contains("<Type>Receiver</Type>"));
    let (status, body) = refused(Protocol::Ec2, "InvalidVpcID.NotFound", 400);
    let error = "<Errors><Error><Code>InvalidVpcID.NotFound</Code><Message>a &lt; b</Message></Error></Errors>";
    assert_eq!((status, body), (400, format!("<Response>{error}<RequestID>id</RequestID></Response>")));
    assert_eq!(refused(Protocol::Json10, "A", 400).1, r#"{"__type":"A","message":"a < b"}"#);
    let document = json!({ "__type": "A", "message": "b" });
    let body = Protocol::Cbor.refuse(&model, &document, 400, "id").body;
    assert_eq!(read(Protocol::Cbor, &body).unwrap(), document);
}

#[test]
fn cbor_that_is_wrong_is_refused() {
    let deep = [[0xa1, 0x61, b'a'].repeat(100), vec![0xa0]].concat();
    let many = [vec![0xa1, 0x61, b'a', 0x9f], vec![0xf6; 100_001], vec![0xff]].concat();
    for (body, part) in [
        (&b"{}"[..], "isn't"),
        (&[0x80], "isn't a structure"),
        (&[0xa0, 0xa0], "trailing data"),
        (&[0xa1, 0x01, 0x01], "isn't a string"),
        (&[0xa2, 0x61, b'a', 0x01, 0x61, b'a', 0x01], "appears twice"),
        (&[0xa1, 0x61, b'a', 0xc0, 0x01], "AWS doesn't use"),
        (&[0xa1, 0x61, b'a', 0xc1, 0x61, b'a'], "a number of seconds"),
        (&[0xa1, 0x61, b'a', 0xf9, 0x7e, 0x00], "out of range"),
        (&[0xa1, 0x61, b'a', 0x3b, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff], "out of range"),
        (&[0xa1, 0x61, 0xff, 0x01], "UTF-8"),
        // Lengths that nothing follows.
        (&[0xbb, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff], "is truncated"),
        (&[0xa1, 0x7b, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff], "is truncated"),
        (&deep, "more than 32 deep"),
        (&many, "more than 100000 values"),
    ] {
        let shown = &body[..body.len().min(12)];
        let (exception, message) = read(Protocol::Cbor, body).expect_err(&format!("{shown:?}"));
        assert!(exception == "SerializationException" && message.contains(part), "{shown:?}: {message}");
    }
    assert_eq!(read(Protocol::Cbor, b"").unwrap(), json!({}));
    // Of unknown length, in parts, and with nothing in it.
    let loose = [0xbf, 0x61, b'a', 0x7f, 0x61, b'b', 0x61, b'c', 0xff, 0x61, b'd', 0xf6, 0xff];
    assert_eq!(read(Protocol::Cbor, &loose).unwrap(), json!({ "a": "bc", "d": null }));
}
