//! Connections of Network Load Balancers: each goes to one target, byte for byte, until either side ends it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use drydock_routing::Chance;
use drydock_routing::group::mixed;
use drydock_tls::Stream;
use tokio::io::AsyncWriteExt as _;
use tokio::time::timeout;

use crate::edge::Admitted;
use crate::failover::Failover;
use crate::link::{self, Failed};
use crate::ports::Port;
use crate::relay::{End, both_ways};
use crate::tls::targets::Over;
use crate::{clock, proxy_protocol};

/// A connection that breaks off unless it was said to have ended well: the other side isn't to take a part for the whole.
struct Abrupt {
    stream: Stream,
    ended_well: bool,
}

impl Abrupt {
    const fn new(stream: Stream) -> Self {
        Self { stream, ended_well: false }
    }

    fn end_well(mut self) {
        self.ended_well = true;
    }
}

impl Drop for Abrupt {
    fn drop(&mut self) {
        if !self.ended_well {
            // Where it can't be set, it only looks like a good end.
            let _ = self.stream.socket().set_zero_linger();
        }
    }
}

/// A number that stands for an address.
pub(crate) fn number_of(address: SocketAddr) -> u64 {
    let ip = match address.ip().to_canonical() {
        std::net::IpAddr::V4(ip) => u64::from(ip.to_bits()),
        std::net::IpAddr::V6(ip) => {
            let [high, low] = [ip.to_bits() >> 64, ip.to_bits() & u128::from(u64::MAX)];
            mixed(u64::try_from(high).unwrap_or_default()) ^ u64::try_from(low).unwrap_or_default()
        }
    };
    mixed(ip)
}

/// Holds a connection until it ends.
pub(crate) async fn serve(admitted: Admitted, port: Arc<Port>, stream: Stream, client: SocketAddr) {
    let mut client_side = Abrupt::new(stream);
    // Small pieces mustn't wait; where it can't be set they do.
    let _ = client_side.stream.socket().set_nodelay(true);
    let listener = port.listener.load_full();
    let is_served = listener.groups().any(|group| !group.is_asleep && !group.targets.is_empty());
    let sleeping = listener.groups().find(|group| group.is_asleep && !is_served);
    if let Some(group) = sleeping {
        admitted.edge.waiting_room.hold(&group.arn, listener.tcp_idle).await;
    }
    let listener = port.listener.load_full();
    let chosen = {
        let chance = Chance { now: clock::now(), zone: admitted.edge.zone.as_deref(), draw: &clock::draw };
        listener.decide_flow(clock::draw(), number_of(client), &chance)
    };
    let figures = &listener.balancer.figures;
    // Nobody is there: the connection is refused, as far as one can that was accepted.
    let Some(mut chosen) = chosen else { return figures.elb_resets.count() };
    let (group, mut failover) = (chosen.group, Failover::new(&admitted.edge));
    group.kept.figures.requests.count();
    let (mut stream, under_way) = loop {
        let under_way = chosen.target.live.begin();
        match timeout(failover.timeout(), link::connect(&under_way.0)).await.unwrap_or(Err(Failed::Unconnected)) {
            Ok(stream) => break (stream, under_way),
            Err(why) if failover.choose_again(&mut chosen, why) => {}
            Err(_) => return figures.elb_resets.count(),
        }
    };
    if group.says_client {
        let Ok(server) = client_side.stream.socket().local_addr() else { return };
        let header = proxy_protocol::header(client, server);
        if stream.write_all(&header).await.is_err() {
            return figures.target_resets.count();
        }
    }
    let stream = match group.wants_tls {
        true => link::encrypted(stream, Over::Anything).await,
        false => Ok(stream),
    };
    let Ok(stream) = stream else {
        group.kept.figures.connection_errors.count();
        return figures.target_resets.count();
    };
    let mut target_side = Abrupt::new(stream);
    let idle = Duration::from_millis(listener.tcp_idle);
    let balancer = Arc::clone(&listener.balancer);
    // A task of its own, which ends with the target.
    let copying = tokio::spawn(async move {
        let _under_way = under_way;
        let figures = &balancer.figures;
        let end = both_ways(&mut client_side.stream, &mut target_side.stream, idle, &figures.processed_bytes).await;
        match end {
            End::Done => [client_side, target_side].into_iter().for_each(Abrupt::end_well),
            End::Idle => figures.elb_resets.count(),
            End::FirstBroke => figures.client_resets.count(),
            End::SecondBroke => figures.target_resets.count(),
        }
    });
    let end = copying.abort_handle();
    chosen.target.live.link.keep(end.clone());
    tokio::select! {
        _ = copying => {}
        () = port.closing.cancelled() => end.abort(),
    }
}
