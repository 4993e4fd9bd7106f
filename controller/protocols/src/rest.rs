//! REST JSON and REST XML: members are in the path, the query, the headers and the body, and an answer's also in its status. The model
//! says which is where.

use aws_smithy_types::date_time::{DateTime, Format};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode_str;
use serde_json::{Map, Value};

use crate::elements::{self, Element};
use crate::form::scalar_of;
use crate::limits::QUERY_PARAMETERS_MAX;
use crate::model::{Member, MemberLocation, Model, Type};
use crate::{Answer, Malformed, Sent, Unwritable, xml};

fn malformed(message: impl Into<String>) -> Malformed {
    Malformed { exception: "SerializationException", message: message.into() }
}

/// The document of a request.
pub(crate) fn read(model: &Model<'_>, operation: &str, sent: &Sent<'_>, is_xml: bool) -> Result<Value, Malformed> {
    let members = model.request(operation).map(|structure| model.members(structure)).unwrap_or_default();
    let path = model.http(operation).map(|http| &http.path);
    let labels = path.map_or_else(|| Ok(Vec::new()), |path| path.labels(sent.path))?;
    let mut parameters = parameters(sent.query)?;
    parameters.retain(|(name, _)| !path.is_some_and(|path| path.names(name)));
    let mut found = if members.iter().any(|member| matches!(member.place, MemberLocation::Payload(_))) {
        Map::new()
    } else {
        body(model, members, sent.body, is_xml)?
    };
    for member in members {
        let value = match member.place {
            MemberLocation::Body | MemberLocation::Status | MemberLocation::Attribute(_) => None,
            MemberLocation::Path(name) => {
                let label = labels.iter().find(|(label, _)| *label == name);
                label.map(|(_, text)| scalar_of(&member.of, text.clone(), name)).transpose()?
            }
            MemberLocation::Query(name) => in_query(members, member, name, &parameters)?,
            MemberLocation::Header(name) => {
                let header = sent.headers.iter().find(|(given, _)| given.eq_ignore_ascii_case(name));
                match header.map(|(_, text)| in_header(&member.of, text, name)).transpose() {
                    // RFC 9110, 13.1.3 and 13.1.4: a condition whose date is invalid is ignored.
                    Err(_) if name.to_ascii_lowercase().ends_with("modified-since") => None,
                    value => value?,
                }
            }
            MemberLocation::Headers(prefix) => prefixed(prefix, sent.headers),
            MemberLocation::Payload(_) => payload(model, member, sent.body, is_xml)?,
        };
        if let Some(value) = value {
            found.insert(member.name.to_owned(), value);
        }
    }
    Ok(Value::Object(found))
}

/// The members that are in a body.
fn body(model: &Model<'_>, members: &[Member<'_>], body: &[u8], is_xml: bool) -> Result<Map<String, Value>, Malformed> {
    // Some clients send a body with requests that have no members in it.
    if body.is_empty() || !members.iter().any(|member| member.place == MemberLocation::Body) {
        return Ok(Map::new());
    }
    if is_xml {
        return of_element(model, members, &elements::read(body)?);
    }
    let given: Value = serde_json::from_slice(body).map_err(|error| malformed(error.to_string()))?;
    match given {
        Value::Object(given) => Ok(by_names(model, members, given, true)),
        _ => Err(malformed("The body isn't a structure.")),
    }
}

fn parameters(query: &str) -> Result<Vec<(String, String)>, Malformed> {
    let decoded = |text: &str| {
        let text = text.replace('+', " ");
        let decoded = percent_decode_str(&text).decode_utf8().map(String::from);
        decoded.map_err(|_| malformed("A parameter in the query isn't UTF-8."))
    };
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    if pairs.clone().count() > QUERY_PARAMETERS_MAX {
        return Err(malformed(format!("The query has more than {QUERY_PARAMETERS_MAX} parameters.")));
    }
    let read = pairs.map(|pair| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        Ok((decoded(name)?, decoded(value)?))
    });
    read.collect()
}

/// A list is a parameter that comes several times, and a map all those that no other member has.
fn in_query(
    members: &[Member<'_>],
    member: &Member<'_>,
    name: &str,
    parameters: &[(String, String)],
) -> Result<Option<Value>, Malformed> {
    let mut given = parameters.iter().filter(|(given, _)| given == name).map(|(_, text)| text);
    match &member.of {
        Type::List { of, .. } => {
            let items = given.map(|text| scalar_of(of, text.clone(), name)).collect::<Result<Vec<_>, _>>()?;
            Ok(Some(items).filter(|items| !items.is_empty()).map(Value::Array))
        }
        Type::Map { .. } => {
            let is_taken = |given: &str| {
                members.iter().any(|member| member.place == MemberLocation::Query(given) && !member.of.has_parts())
            };
            let others = parameters.iter().filter(|(given, _)| !is_taken(given));
            let map: Map<_, _> = others.map(|(name, text)| (name.clone(), Value::from(text.as_str()))).collect();
            Ok(Some(map).filter(|map| !map.is_empty()).map(Value::Object))
        }
        of => given.next().map(|text| scalar_of(of, text.clone(), name)).transpose(),
    }
}

fn in_header(of: &Type<'_>, text: &str, name: &str) -> Result<Value, Malformed> {
    match of {
        Type::List { of, .. } => {
            let items = text.split(',').map(|item| scalar_of(of, item.trim().to_owned(), name));
            items.collect::<Result<_, _>>().map(Value::Array)
        }
        Type::Time => {
            // The model's table doesn't have formats, and only S3's object lock departs from HTTP's.
            let format =
                if name.ends_with("retain-until-date") { Format::DateTimeWithOffset } else { Format::HttpDate };
            let time = DateTime::from_str(text, format).ok();
            let time = time.and_then(|time| time.fmt(Format::DateTime).ok()).map(Value::String);
            time.ok_or_else(|| malformed(format!("The time in the header {name} can't be read.")))
        }
        of => scalar_of(of, text.to_owned(), name),
    }
}

fn prefixed(prefix: &str, headers: &[(&str, &str)]) -> Option<Value> {
    let of_it = headers.iter().filter_map(|(name, text)| {
        let begins = name.get(..prefix.len())?.eq_ignore_ascii_case(prefix);
        begins.then_some((name.get(prefix.len()..)?, *text))
    });
    let mut map = Map::new();
    for (name, text) in of_it {
        // RFC 9110, 5.3: the values of a repeated header are one list.
        let earlier = map.get(name).and_then(Value::as_str);
        let joined = earlier.map_or_else(|| text.to_owned(), |earlier| format!("{earlier},{text}"));
        map.insert(name.to_owned(), Value::String(joined));
    }
    (!map.is_empty()).then_some(Value::Object(map))
}

/// A member that is the whole body.
fn payload(model: &Model<'_>, member: &Member<'_>, body: &[u8], is_xml: bool) -> Result<Option<Value>, Malformed> {
    if body.is_empty() {
        return Ok(None);
    }
    let value = match &member.of {
        Type::Structure(name) if is_xml => {
            Value::Object(of_element(model, model.members(name), &elements::read(body)?)?)
        }
        Type::Bytes => Value::String(STANDARD.encode(body)),
        Type::Text => {
            let text = std::str::from_utf8(body).map_err(|_| malformed("The body isn't UTF-8."))?;
            Value::from(text)
        }
        of => {
            let given: Value = serde_json::from_slice(body).map_err(|error| malformed(error.to_string()))?;
            // Clients send an empty structure for none.
            if given.as_object().is_some_and(Map::is_empty) {
                return Ok(None);
            }
            renamed(model, of, given, true)
        }
    };
    Ok(Some(value))
}

/// What the elements within one are.
fn of_element(model: &Model<'_>, members: &[Member<'_>], element: &Element) -> Result<Map<String, Value>, Malformed> {
    let mut found = Map::new();
    for member in members {
        let value = match member.place {
            MemberLocation::Attribute(name) => {
                let attribute = element.attributes.iter().find(|(given, _)| given == name);
                attribute.map(|(_, text)| scalar_of(&member.of, text.clone(), name)).transpose()?
            }
            MemberLocation::Body => {
                let named: Vec<&Element> = element.children.iter().filter(|child| child.name == member.form).collect();
                value_of(model, &member.of, &named, member.form)?
            }
            _ => None,
        };
        if let Some(value) = value {
            found.insert(member.name.to_owned(), value);
        }
    }
    Ok(found)
}

/// What elements of one name are; `None` where there are none.
fn value_of(model: &Model<'_>, of: &Type<'_>, named: &[&Element], name: &str) -> Result<Option<Value>, Malformed> {
    let Some(first) = named.first() else { return Ok(None) };
    let one = |of: &Type<'_>, element: &Element| {
        value_of(model, of, &[element], &element.name).map(Option::unwrap_or_default)
    };
    let within = |element: &'_ Element, name: &str| element.children.iter().position(|child| child.name == name);
    Ok(Some(match of {
        Type::List { item: None, of } => {
            Value::Array(named.iter().map(|element| one(of, element)).collect::<Result<_, _>>()?)
        }
        _ if named.len() > 1 && !matches!(of, Type::Map { is_flat: true, .. }) => {
            return Err(elements::malformed(format!("The element {name} appears twice.")));
        }
        Type::List { item: Some(item), of } => {
            let items = first.children.iter().filter(|child| child.name == *item);
            Value::Array(items.map(|element| one(of, element)).collect::<Result<_, _>>()?)
        }
        Type::Map { is_flat, key, value, of } => {
            let entries: Vec<&Element> = if *is_flat { named.to_vec() } else { first.children.iter().collect() };
            let read = entries.into_iter().map(|entry| {
                let child = |name: &str| within(entry, name).and_then(|at| entry.children.get(at));
                let (Some(key), Some(value)) = (child(key), child(value)) else {
                    return Err(elements::malformed(format!("An entry of {name} has no key, or no value.")));
                };
                Ok((key.text.clone(), one(of, value)?))
            });
            Value::Object(read.collect::<Result<_, _>>()?)
        }
        Type::Structure(structure) => Value::Object(of_element(model, model.members(structure), first)?),
        scalar => scalar_of(scalar, first.text.clone(), name)?,
    }))
}

/// JSON with the document's names for members in place of the body's, or the reverse. What the model doesn't know is passed over
/// in requests, and isn't in answers.
fn renamed(model: &Model<'_>, of: &Type<'_>, value: Value, is_request: bool) -> Value {
    match (of, value) {
        (Type::Structure(name), Value::Object(given)) => {
            Value::Object(by_names(model, model.members(name), given, is_request))
        }
        (Type::List { of, .. }, Value::Array(items)) => {
            items.into_iter().map(|item| renamed(model, of, item, is_request)).collect()
        }
        (Type::Map { of, .. }, Value::Object(entries)) => {
            let entries = entries.into_iter().map(|(key, value)| (key, renamed(model, of, value, is_request)));
            Value::Object(entries.collect())
        }
        (_, value) => value,
    }
}

fn by_names(
    model: &Model<'_>,
    members: &[Member<'_>],
    mut given: Map<String, Value>,
    is_request: bool,
) -> Map<String, Value> {
    let in_body = members.iter().filter(|member| member.place == MemberLocation::Body);
    let named = in_body.filter_map(|member| {
        let (from, to) = if is_request { (member.xml, member.name) } else { (member.name, member.xml) };
        let value = given.remove(from).filter(|value| is_request || !value.is_null())?;
        Some((to.to_owned(), renamed(model, &member.of, value, is_request)))
    });
    named.collect()
}

/// What a client is answered.
pub(crate) fn answer(model: &Model<'_>, operation: &str, document: &Value, is_xml: bool) -> Result<Answer, Unwritable> {
    let status = model.http(operation).map_or(200, |http| http.status);
    let mut answer = Answer { status, headers: Vec::new(), body: Vec::new() };
    let Some(structure) = model.answer(operation) else { return Ok(answer) };
    let members = model.members(structure);
    let given = |member: &Member<'_>| document.get(member.name).filter(|value| !value.is_null());
    for member in members {
        let Some(value) = given(member) else { continue };
        match member.place {
            MemberLocation::Header(name) => answer.headers.push((name.to_owned(), header_of(&member.of, value)?)),
            MemberLocation::Headers(prefix) => {
                for (name, value) in value.as_object().into_iter().flatten() {
                    answer.headers.push((format!("{prefix}{name}"), header_of(&Type::Text, value)?));
                }
            }
            MemberLocation::Status => {
                let status = value.as_u64().and_then(|status| u16::try_from(status).ok());
                answer.status = status.ok_or_else(|| Unwritable(format!("{value} isn't an HTTP status")))?;
            }
            _ => {}
        }
    }
    let payload = members.iter().find_map(|member| match member.place {
        MemberLocation::Payload(name) => Some((name, member)),
        _ => None,
    });
    if let Some((name, member)) = payload {
        answer.body = match given(member) {
            Some(value) => written(model, name, &member.of, value, is_xml)?,
            None => Vec::new(),
        };
    } else if answer.status != 204 {
        answer.body = written(model, structure, &Type::Structure(structure), document, is_xml)?;
    }
    Ok(answer)
}

/// A body.
fn written(model: &Model<'_>, name: &str, of: &Type<'_>, value: &Value, is_xml: bool) -> Result<Vec<u8>, Unwritable> {
    match (of, value) {
        (Type::Text, Value::String(text)) => Ok(text.clone().into_bytes()),
        (Type::Bytes, Value::String(text)) => STANDARD.decode(text).map_err(|error| Unwritable(error.to_string())),
        _ if is_xml => xml::document(model, name, of, value),
        _ => Ok(renamed(model, of, value.clone(), false).to_string().into_bytes()),
    }
}

fn header_of(of: &Type<'_>, value: &Value) -> Result<String, Unwritable> {
    match (of, value) {
        (Type::Time, Value::Number(seconds)) => {
            let time = seconds.as_f64().map(DateTime::from_secs_f64).and_then(|time| time.fmt(Format::HttpDate).ok());
            time.ok_or_else(|| Unwritable(format!("{seconds} isn't a valid time")))
        }
        (Type::List { of, .. }, Value::Array(items)) => {
            let items = items.iter().map(|item| header_of(of, item)).collect::<Result<Vec<_>, _>>()?;
            Ok(items.join(", "))
        }
        (_, Value::String(text)) => Ok(text.clone()),
        (_, Value::Number(_) | Value::Bool(_)) => Ok(value.to_string()),
        _ => Err(Unwritable(format!("{value} can't be in a header"))),
    }
}

/// What a request is refused with in REST JSON. Its exception's name is in a header, and in a member where the exception has one for
/// it; the text is in `message` or `Message`, as the service has it.
pub(crate) fn refusal(model: &Model<'_>, exception: &str, document: &Value) -> Vec<u8> {
    let members = model.members(exception);
    let mut body = Map::new();
    for member in members {
        let value = match member.name {
            "message" | "Message" => document.get("message").cloned(),
            "ErrorCode" | "Code" => Some(Value::from(exception)),
            name => document.get(name).cloned(),
        };
        if let Some(value) = value {
            body.insert(member.xml.to_owned(), value);
        }
    }
    if !members.iter().any(|member| member.name.eq_ignore_ascii_case("message")) {
        body.insert("message".to_owned(), document.get("message").cloned().unwrap_or_default());
    }
    Value::Object(body).to_string().into_bytes()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use serde_json::{Value, json};

    use crate::{Answer, Malformed, Model, Protocol, Sent};

    const TABLE: &str = "\
service https://files.example/doc/
operation Put PutRequest PutAnswer POST /files/{Id} 201
operation Load LoadRequest LoadAnswer PUT /files/{Id}/data 200
operation Remove PutRequest - DELETE /files/{Id} 204
exception NoSuchFile NoSuchFile 404
NoSuchFile ErrorCode=s Message=s
PutRequest Id=s@path:Id Limit=i@query:max Names=[]s@query:name Since=t@header:If-Since Own={key,value}s@headers:x-own- \
Owner=Owner Tags:Tag:Tag=[]Tag Parts=[Part]i Map={key,value}b
Owner Kind=s@attribute:xsi:type Name:name:name=s
Tag Key=s Value=s
PutAnswer Place=s@header:Location Code=i@status: Own={key,value}s@headers:x-own- Owner=Owner Parts=[Part]i Made=t
LoadRequest Id=s@path:Id Data=x@payload:Data
LoadAnswer Kind=s@header:x-kind Owner=Owner@payload:TheOwner";

    fn read(protocol: Protocol, operation: &str, target: &str, body: &str) -> Result<Value, Malformed> {
        let model = Model::read(TABLE).unwrap();
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let headers = [("x-OWN-a", "1"), ("if-since", "Tue, 14 Nov 2023 22:13:20 GMT"), ("host", "x")];
        let read = protocol.read(&model, operation, &Sent { path, query, headers: &headers, body: body.as_bytes() })?;
        Ok(serde_json::from_slice(&read).unwrap())
    }

    #[allow(clippy::needless_pass_by_value, reason = "documents are written where they are answered")]
    fn answer(protocol: Protocol, operation: &str, document: Value) -> (Answer, String) {
        let model = Model::read(TABLE).unwrap();
        let answer = protocol.answer(&model, operation, document.to_string().into_bytes(), "id").unwrap();
        let body = String::from_utf8(answer.body.clone()).unwrap();
        (answer, body)
    }

    #[test]
    fn members_are_read_from_wherever_they_are() {
        let target = "/files/a%2Fb?max=5&name=x+y&name=z&other=1";
        let document = json!({
            "Id": "a/b", "Limit": 5, "Names": ["x y", "z"], "Since": "2023-11-14T22:13:20Z", "Own": { "a": "1" },
            "Owner": { "Kind": "User", "Name": "ann" }, "Tags": [{ "Key": "k", "Value": "" }, { "Key": "l" }],
            "Parts": [1, 2], "Map": { "a": true },
        });
        let xml = "<PutRequest xmlns=\"https://files.example/doc/\"><Owner xsi:type=\"User\"><name>ann</name></Owner>\
                   <Tag><Key>k</Key><Value/></Tag><Tag><Key>l</Key></Tag><Parts><Part>1</Part><Part>2</Part></Parts>\
                   <Map><entry><key>a</key><value>true</value></entry></Map><Unheard/></PutRequest>";
        assert_eq!(read(Protocol::RestXml, "Put", target, xml).unwrap(), document);
        let body = json!({
            "Owner": { "name": "ann" }, "Tag": [{ "Key": "k", "Value": "" }, { "Key": "l" }], "Parts": [1, 2],
            "Map": { "a": true }, "Unheard": 1,
        });
        let mut document = document;
        document["Owner"] = json!({ "Name": "ann" });
        assert_eq!(read(Protocol::RestJson, "Put", target, &body.to_string()).unwrap(), document);
        let loaded = read(Protocol::RestJson, "Load", "/files/a/data", "hi").unwrap();
        assert_eq!(loaded, json!({ "Id": "a", "Data": "aGk=" }));
    }

    #[test]
    fn what_is_wrong_is_refused() {
        let (json, xml) = (Protocol::RestJson, Protocol::RestXml);
        for (protocol, target, body, exception, part) in [
            (json, "/files/a?max=many", "", "InvalidParameterValue", "an integer"),
            (json, "/files/%ff", "", "SerializationException", "UTF-8"),
            (json, "/files/a?name=%ff", "", "SerializationException", "UTF-8"),
            (json, "/files/a", "{", "SerializationException", "EOF"),
            (json, "/files/a", "[]", "SerializationException", "isn't a structure"),
            (xml, "/files/a", "{}", "MalformedXML", "one root element"),
            (xml, "/files/a", "<a><Parts/><Parts/></a>", "MalformedXML", "Parts appears twice"),
            (xml, "/files/a", "<a><Parts><Part>x</Part></Parts></a>", "InvalidParameterValue", "an integer"),
            (xml, "/files/a", "<a><Map><entry><key>x</key></entry></Map></a>", "MalformedXML", "no value"),
        ] {
            let refused = read(protocol, "Put", target, body).unwrap_err();
            assert!(refused.exception == exception && refused.message.contains(part), "{target} {body}: {refused:?}");
        }
    }

    #[test]
    fn only_a_condition_may_have_an_invalid_date() {
        let read = |name: &str| {
            let table = TABLE.replace("If-Since", name);
            let sent = Sent { path: "/files/a", headers: &[(name, "yesterday")], ..Sent::default() };
            let read = Protocol::RestXml.read(&Model::read(&table).unwrap(), "Put", &sent).ok()?;
            serde_json::from_slice::<Value>(&read).ok()
        };
        for name in ["If-Modified-Since", "If-Unmodified-Since", "x-amz-copy-source-if-modified-since"] {
            assert_eq!(read(name), Some(json!({ "Id": "a" })), "{name}");
        }
        assert_eq!(read("x-amz-object-lock-retain-until-date"), None);
    }

    #[test]
    fn only_s3_writes_control_characters_as_references() {
        let written = |table: &str| {
            let document = json!({ "Owner": { "Name": "k\u{1}z" } }).to_string().into_bytes();
            let answer = Protocol::RestXml.answer(&Model::read(table).unwrap(), "Load", document, "id").unwrap();
            String::from_utf8(answer.body).unwrap()
        };
        assert!(written(TABLE).contains("<name>k z</name>"));
        let of_s3 = TABLE.replace("https://files.example/doc/", "http://s3.amazonaws.com/doc/2006-03-01/");
        assert!(written(&of_s3).contains("<name>k&#x1;z</name>"));
    }

    #[test]
    fn answers_have_a_status_headers_and_a_body() {
        let document = json!({
            "Place": "/a", "Own": { "a": "1" }, "Owner": { "Kind": "User", "Name": "a<b" }, "Parts": [], "Made": 0,
        });
        let (xml, body) = answer(Protocol::RestXml, "Put", document.clone());
        let headers = [("Location".to_owned(), "/a".to_owned()), ("x-own-a".to_owned(), "1".to_owned())];
        assert_eq!((xml.status, xml.headers.as_slice()), (201, &headers[..]));
        let owner =
            "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"User\"><name>a&lt;b</name></Owner>";
        let made = "<Parts></Parts><Made>1970-01-01T00:00:00Z</Made></PutAnswer>";
        assert!(
            body.ends_with(&format!("<PutAnswer xmlns=\"https://files.example/doc/\"><Owner {owner}{made}")),
            "{body}"
        );
        let (json, body) = answer(Protocol::RestJson, "Put", document);
        let expected = json!({ "Owner": { "name": "a<b" }, "Parts": [], "Made": 0 });
        assert_eq!((json.status, serde_json::from_str::<Value>(&body).unwrap()), (201, expected));
        assert_eq!(answer(Protocol::RestJson, "Put", json!({ "Code": 202 })).0.status, 202);
        let (_, body) = answer(Protocol::RestXml, "Load", json!({ "Kind": "k", "Owner": { "Name": "ann" } }));
        assert!(body.contains("<TheOwner xmlns=") && body.ends_with("><name>ann</name></TheOwner>"), "{body}");
        let (none, body) = answer(Protocol::RestXml, "Remove", json!({}));
        assert_eq!((none.status, body.as_str()), (204, ""));
    }

    #[test]
    fn refusals_have_the_service_s_own_members_and_status() {
        let model = Model::read(TABLE).unwrap();
        let refused = |protocol: Protocol, exception: &str| {
            let refusal = protocol.refuse(&model, &json!({ "__type": exception, "message": "No." }), 400, "id");
            (refusal.status, String::from_utf8(refusal.body).unwrap())
        };
        let body = r#"{"ErrorCode":"NoSuchFile","Message":"No."}"#;
        assert_eq!(refused(Protocol::RestJson, "NoSuchFile"), (404, body.to_owned()));
        assert_eq!(refused(Protocol::RestJson, "Other"), (400, r#"{"message":"No."}"#.to_owned()));
        let (status, body) = refused(Protocol::RestXml, "NoSuchFile");
        assert!(
            status == 404 && body.contains("<ErrorResponse ") && body.contains("<Code>NoSuchFile</Code>"),
            "{body}"
        );
    }
}
