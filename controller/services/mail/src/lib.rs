//! SES's two APIs for sending. No mail is ever sent: the leader reads each message, and the cluster holds the latest ones for people to
//! look at. There are no identities, so every sender counts as verified.

mod addresses;
mod authorization;
mod first_api;
pub mod held;
mod mime;
mod outgoing;
mod second_api;

/// The descriptors and wires of this crate.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::table::{Kind, Pages, Tagging};
use drydock_kit::{SCHEMA_FAIR_STORES, Service};

/// SES.
pub static SERVICE: Service = Service {
    tables: &[&first_api::TABLE, &second_api::TABLE],
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_FAIR_STORES)
};

const MAIL: Kind =
    Kind { name: "mail", acts: true, promises: "is [held](../services/mail.md), and never sent", ..Kind::PLAIN };
/// Neither table has tags or pages.
const TAGGING: Tagging = Tagging { arn: "", pair: None, keys: "", missing: ("", "") };
const PAGES: Pages = Pages { size: "", from: "", next: "" };

/// The quota of an account that has just left the sandbox. Nothing enforces it.
const SENT_IN_A_DAY_MAX: u32 = 50_000;
const SENT_IN_A_SECOND_MAX: u32 = 14;

/// The `SendQuota` of both APIs. It counts only the mail that is still held.
fn quota(records: &drydock_kit::table::Records<'_>) -> serde_json::Value {
    let sent = held::count_since(records.state, records.scope, records.now.saturating_sub(86_400_000));
    serde_json::json!({ "Max24HourSend": SENT_IN_A_DAY_MAX, "MaxSendRate": SENT_IN_A_SECOND_MAX, "SentLast24Hours": sent })
}
