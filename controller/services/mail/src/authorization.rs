//! The IAM actions and resources of SES.

use drydock_kit::authorization::Source::Custom;
use drydock_kit::authorization::{ApiRequest, Authorization, Permission, Row, on};

use crate::outgoing::Outgoing;
use crate::{addresses, first_api, second_api};

pub(crate) const APIS: &[Authorization] = &[
    Authorization { complete, ..Authorization::new("ses", ROWS) },
    Authorization { prefix: "ses", complete, ..Authorization::new("sesv2", ROWS) },
];

/// [`complete`] finds the identity, so that a raw message is parsed only once.
const ROWS: &[Row] = &[on("Send*", &[Custom(|request| vec![request.arn("identity/", "*")])]), on("*", &[])];

fn outgoing(request: &ApiRequest<'_>) -> Option<Outgoing> {
    let fields = request.fields.as_object().filter(|_| request.operation.starts_with("Send"))?;
    let read = if request.api.package == "ses" { first_api::read } else { second_api::read };
    // The service itself refuses a request that can't be read.
    read(fields).ok()
}

/// The resource is the verified identity, which only the real account knows. It can be the address or any domain above it.
fn complete(request: &ApiRequest<'_>, permission: &mut Permission) {
    let Some(outgoing) = outgoing(request) else { return };
    let mut identities = addresses::identities(&outgoing.from).into_iter().map(|name| request.arn("identity/", &name));
    if let Some(domain) = identities.next() {
        permission.resources = vec![domain];
    }
    permission.alternatives = identities.collect();
    permission.keys.set("ses:FromAddress", addresses::bare(&outgoing.from));
    let recipients = outgoing.messages.iter().flat_map(|message| message.destination.all());
    permission.keys.set_all("ses:Recipients", recipients.map(|mailbox| addresses::bare(mailbox)));
}
