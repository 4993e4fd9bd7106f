//! Search domains, with their tasks and their frontends.

use drydock_kit::frontends;
use drydock_model::managed::Engines;
use drydock_world::text;
use serde_json::json;

use crate::{Site, assert_refused};

#[test]
fn a_domain_runs_its_major_version_through_an_upgrade_and_leaves_nothing() {
    let mut site = Site::new(Engines::Auto);
    let security = json!({ "Enabled": true, "MasterUserOptions": { "MasterUserName": "admin", "MasterUserPassword": "hunter2-Hunter2" } });
    let request =
        json!({ "DomainName": "books", "EngineVersion": "OpenSearch_2.19", "AdvancedSecurityOptions": security });
    let created = site.ask("opensearch:CreateDomain", request.clone()).unwrap();
    assert_refused(site.ask("opensearch:CreateDomain", request), "ResourceAlreadyExistsException");
    assert!(!created.to_string().contains("hunter2"));
    site.settle();
    let images =
        |site: &Site| site.live().iter().map(|task| site.container(task).image().to_owned()).collect::<Vec<_>>();
    assert!(matches!(&images(&site)[..], [image] if image.ends_with("opensearch:2")), "{:?}", images(&site));
    let frontend = frontends::named(&site.0.state, &text(&created, "/DomainStatus/Endpoint")).unwrap();
    assert!(frontend.has_access_control);

    site.ask("opensearch:UpgradeDomain", json!({ "DomainName": "books", "TargetVersion": "OpenSearch_3.1" })).unwrap();
    site.settle();
    assert!(matches!(&images(&site)[..], [image] if image.ends_with("opensearch:3")), "{:?}", images(&site));
    site.ask("opensearch:DeleteDomain", json!({ "DomainName": "books" })).unwrap();
    site.settle();
    assert!(site.is_empty());
}

#[test]
fn a_domain_that_aws_would_refuse_is_not_created() {
    let mut site = Site::new(Engines::Auto);
    for request in [json!({ "DomainName": "Books" }), json!({ "DomainName": "books", "EngineVersion": "2.19" })] {
        assert_refused(site.ask("opensearch:CreateDomain", request), "ValidationException");
    }
    assert!(site.is_empty());
}

#[test]
fn only_a_policy_that_lets_everybody_do_everything_is_no_access_control() {
    for (action, path, expected) in [
        ("es:ESHttp*", "/*", false),
        ("ES:*", "*", false),
        ("es:ESHttpP*", "/*", true),
        ("es:ESHttpGet", "/*", true),
        ("es:*", "/public/*", true),
        ("es:*", "/?", true),
        ("es:ESHttp?", "/*", true),
    ] {
        let mut site = Site::new(Engines::Auto);
        let resource = format!("arn:aws:es:eu-west-1:123456789012:domain/books{path}");
        let policy =
            json!({ "Statement": [{ "Effect": "Allow", "Principal": "*", "Action": action, "Resource": resource }] });
        site.ask("opensearch:CreateDomain", json!({ "DomainName": "books", "AccessPolicies": policy.to_string() }))
            .unwrap();
        assert_eq!(frontends::all(&site.0.state).next().unwrap().1.has_access_control, expected, "{action} {path}");
    }
}
