//! Describes the recorded resources that applications rely on: their names, what an application will miss, and how a service can refer
//! to them. Only explanations read this; no write depends on it.

use drydock_kit::table::template::text;
use drydock_kit::table::{Described, Members, Records};
use drydock_state::query::catalog::Entry;

use crate::wafv2;

pub(crate) const DESCRIBED: &[Described] =
    &[Described { service: &wafv2::TABLE, kind: "web ACL association", is_notable: true, describe: firewall }];

fn firewall(_: &Records<'_>, members: &Members) -> Entry {
    let name = text(members, "WebACLArn").rsplit('/').nth(1).unwrap_or_default();
    Entry::new(name, "no request is inspected or blocked", Vec::new())
}
