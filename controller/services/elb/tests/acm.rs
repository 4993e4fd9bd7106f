//! Certificate Manager: what is asked for is issued, and what is in use stays.

use drydock_elb::proto::acm::*;
use drydock_state::command::SCHEMA_CALLS;
use drydock_world::elb::{done, load_balancer, target_group};
use drydock_world::{World, elb};
use serde_json::json;

fn text(text: &str) -> Option<String> {
    Some(text.to_owned())
}

pub(crate) fn asks(domain: &str, others: &[&str]) -> RequestCertificateRequest {
    RequestCertificateRequest {
        domain_name: text(domain),
        subject_alternative_names: others.iter().map(|name| (*name).to_owned()).collect(),
        validation_method: Some(ValidationMethod::Dns.into()),
        ..Default::default()
    }
}

pub(crate) fn request(world: &mut World, request: &RequestCertificateRequest) -> Result<String, String> {
    let answer: RequestCertificateResponse = world.call(request)?;
    Ok(answer.certificate_arn.unwrap())
}

pub(crate) fn describe(world: &mut World, arn: &str) -> Result<CertificateDetail, String> {
    let request = DescribeCertificateRequest { certificate_arn: text(arn) };
    let answer: DescribeCertificateResponse = world.call(&request)?;
    Ok(answer.certificate.unwrap())
}

#[test]
fn a_certificate_is_issued_with_the_records_that_would_prove_its_names() {
    let mut world = crate::world();
    let arn = request(&mut world, &asks("shop.example", &["*.shop.example", "shop.example"])).unwrap();
    let found = describe(&mut world, &arn).unwrap();
    assert_eq!(found.status(), CertificateStatus::Issued);
    assert_eq!(found.subject_alternative_names, ["shop.example", "*.shop.example"]);
    let records: Vec<_> =
        found.domain_validation_options.iter().map(|one| one.resource_record.clone().unwrap()).collect();
    // A name and all below it are proved by the same record, as on AWS.
    assert_eq!(records[0], records[1]);
    assert!(records[0].name().ends_with(".shop.example.") && records[0].value().ends_with(".acm-validations.aws."));
    let other = request(&mut world, &asks("shop.example", &[])).unwrap();
    let found = describe(&mut world, &other).unwrap();
    assert_eq!(found.domain_validation_options[0].resource_record.as_ref(), Some(&records[0]));
}

#[test]
fn a_repeated_request_gives_the_same_certificate() {
    let mut world = crate::world();
    let repeated = RequestCertificateRequest { idempotency_token: text("once"), ..asks("shop.example", &[]) };
    let first = request(&mut world, &repeated).unwrap();
    assert_eq!(request(&mut world, &repeated).unwrap(), first);
    let other = RequestCertificateRequest { domain_name: text("other.example"), ..repeated };
    assert_ne!(request(&mut world, &other).unwrap(), first);
}

#[test]
fn what_no_certificate_can_have_is_refused() {
    let mut world = crate::world();
    let table: [(RequestCertificateRequest, &str); 6] = [
        (RequestCertificateRequest::default(), "Value null at 'domainName'"),
        (asks("localhost", &[]), "Value 'localhost' at 'domainName'"),
        (asks("a.example", &["-b.example"]), "Value '-b.example' at 'subjectAlternativeNames'"),
        (
            RequestCertificateRequest { key_algorithm: Some(KeyAlgorithm::Rsa4096.into()), ..asks("a.example", &[]) },
            "RSA_4096 is for imported certificates only",
        ),
        (
            RequestCertificateRequest {
                domain_validation_options: vec![DomainValidationOption {
                    domain_name: text("a.example"),
                    validation_domain: text("b.example"),
                }],
                ..asks("a.example", &[])
            },
            "The validation domain 'b.example'",
        ),
        (
            RequestCertificateRequest { tags: vec![Tag { key: text("aws:x"), value: None }], ..asks("a.example", &[]) },
            "The tag 'aws:x'",
        ),
    ];
    for (asked, part) in table {
        let refused = request(&mut world, &asked).unwrap_err();
        assert!(refused.contains(part), "{refused}");
    }
}

#[test]
fn a_certificate_of_a_listener_stays() {
    let mut world = crate::world();
    let arn = request(&mut world, &asks("shop.example", &[])).unwrap();
    let (balancer, group) = (load_balancer(&mut world, "web"), target_group(&mut world, "web"));
    let asked = json!({
        "LoadBalancerArn": balancer, "Port": 443, "Protocol": "HTTPS", "Certificates": [{ "CertificateArn": arn }],
        "DefaultActions": [{ "Type": "forward", "TargetGroupArn": group }]
    });
    let listener = elb::text(&done(&mut world, "CreateListener", asked), "/Listeners/0/ListenerArn");
    assert_eq!(describe(&mut world, &arn).unwrap().in_use_by, [balancer]);
    let delete = DeleteCertificateRequest { certificate_arn: text(&arn) };
    let refused = world.call(&delete).unwrap_err();
    assert!(refused.contains("is in use"), "{refused}");
    done(&mut world, "DeleteListener", json!({ "ListenerArn": listener }));
    world.call(&delete).unwrap();
    let refused = describe(&mut world, &arn).unwrap_err();
    assert!(refused.contains("Could not find certificate"), "{refused}");
}

#[test]
fn a_certificate_reports_the_requested_algorithm_or_that_of_its_key() {
    let mut world = crate::world();
    let of = |algorithm: Option<KeyAlgorithm>| RequestCertificateRequest {
        key_algorithm: algorithm.map(i32::from),
        ..asks("shop.example", &[])
    };
    for asked in [None, Some(KeyAlgorithm::Rsa2048), Some(KeyAlgorithm::EcPrime256v1), Some(KeyAlgorithm::EcSecp384r1)]
    {
        let arn = request(&mut world, &of(asked)).unwrap();
        assert_eq!(describe(&mut world, &arn).unwrap().key_algorithm(), asked.unwrap_or(KeyAlgorithm::EcPrime256v1));
        let was_accepted = matches!(asked, None | Some(KeyAlgorithm::EcPrime256v1));
        assert_eq!(request(&mut crate::world().at_schema(SCHEMA_CALLS), &of(asked)).is_ok(), was_accepted, "{asked:?}");
    }
    for (key_types, count) in [(Vec::new(), 4), (vec![KeyAlgorithm::EcSecp384r1.into()], 1)] {
        let includes = Some(Filters { key_types, ..Default::default() });
        let asked = ListCertificatesRequest { includes, ..Default::default() };
        let listed: ListCertificatesResponse = world.call(&asked).unwrap();
        assert_eq!(listed.certificate_summary_list.len(), count);
    }
}
