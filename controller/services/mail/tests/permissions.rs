//! What a role needs to send mail.

use drydock_kit::authorization::Permission;
use serde_json::json;

#[test]
fn any_identity_from_the_senders_address_to_its_top_domain_may_be_allowed() {
    let world = crate::world();
    let from = "Shop <Shop@Mail.EU.shop.test>";
    let message = json!({ "Subject": { "Data": "a" } });
    for (package, request) in [
        ("ses", json!({ "Source": from, "Message": message })),
        ("sesv2", json!({ "FromEmailAddress": from, "Content": { "Simple": message } })),
    ] {
        let permission = Permission::of(&world.state, &world.scope, package, "SendEmail", &request);
        assert_eq!(permission.action, "ses:SendEmail");
        let arns = permission.resources.iter().chain(&permission.alternatives);
        let identities: Vec<&str> = arns.map(|arn| arn.split_once(":identity/").unwrap().1).collect();
        assert_eq!(identities, ["mail.eu.shop.test", "Shop@Mail.EU.shop.test", "eu.shop.test", "shop.test"]);
    }
}
