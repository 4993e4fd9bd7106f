//! The routes of a task whose VPC overlaps the machine's own routes. Docker gives such a VPC's bridge neither an address nor a route,
//! so only the addresses of running tasks lead there.
//!
//! The numbers are those of `linux/rtnetlink.h` and `if_addr.h`.

use std::io;
use std::net::Ipv4Addr;

use drydock_model::cidr::Cidr;

use super::protocol::Attachment;
use crate::namespace::within;
use crate::netlink::{Bytes, CREATE, REPLACE, index_of, request};
use crate::runtime::docker::routes::{Overlap, overlapping_bridge};

const NEW_ADDRESS: u16 = 20;
const NEW_ROUTE: u16 = 24;
const DELETE_ROUTE: u16 = 25;
const IPV4: u8 = 2;
const SCOPE_UNIVERSE: u8 = 0;
const SCOPE_LINK: u8 = 253;

/// The attributes of a route.
const DESTINATION: u16 = 1;
const DEVICE: u16 = 4;
const GATEWAY: u16 = 5;
const PREFERRED_SOURCE: u16 = 7;

/// The machine's route to a task. It outlives a helper that is killed, as the task does.
pub(super) struct TaskRoute(Bytes);

impl TaskRoute {
    /// Connects a task with the machine and with the machine's local network. Returns `None` if Docker's own route does that.
    pub(super) async fn add(attachment: &Attachment) -> io::Result<Option<Self>> {
        let Some((address, gateway)) = attachment.address.zip(attachment.moved_gateway) else { return Ok(None) };
        let task = Cidr::around(address, 32);
        let bridge = index_of(&overlapping_bridge(task.vpc()))?;
        add_address(bridge, gateway)?;

        // The task would look for these addresses on the bridge. A home router is often the name server too.
        let overlap = Overlap::with(task.vpc());
        let lead_outside = move || {
            overlap.reserved.iter().filter(|(range, _)| !range.contains(gateway)).try_for_each(|(range, _)| {
                request(
                    NEW_ROUTE,
                    CREATE | REPLACE,
                    route(*range, SCOPE_UNIVERSE).attribute(GATEWAY, &gateway.octets()),
                )
            })
        };
        within(&attachment.process.container, attachment.process.pid, lead_outside).await?;

        let mut body = route(task, SCOPE_LINK);
        body.attribute(DEVICE, &bridge.to_ne_bytes()).attribute(PREFERRED_SOURCE, &gateway.octets());
        request(NEW_ROUTE, CREATE | REPLACE, &body)?;
        Ok(Some(Self(body)))
    }

    /// Gives the task's address back to the machine's other routes.
    pub(super) fn remove(self) {
        if let Err(error) = request(DELETE_ROUTE, 0, &self.0) {
            tracing::debug!(%error, "the route to a task wasn't removed; it may have gone with its bridge");
        }
    }
}

fn route(destination: Cidr, scope: u8) -> Bytes {
    const MAIN_TABLE: u8 = 254;
    const STATIC: u8 = 4;
    const UNICAST: u8 = 1;
    let mut body = Bytes(vec![IPV4, destination.prefix(), 0, 0, MAIN_TABLE, STATIC, scope, UNICAST, 0, 0, 0, 0]);
    body.attribute(DESTINATION, &destination.first().octets());
    body
}

/// With a prefix of 32 bits, the kernel adds no route for the address's network.
fn add_address(device: u32, address: Ipv4Addr) -> io::Result<()> {
    const LOCAL: u16 = 2;
    let mut body = Bytes([[IPV4, 32, 0, SCOPE_UNIVERSE], device.to_ne_bytes()].concat());
    request(NEW_ADDRESS, CREATE | REPLACE, body.attribute(LOCAL, &address.octets()))
}
