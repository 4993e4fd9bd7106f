//! The gRPC health service: SERVING while a leader is known and this controller makes progress, since nothing can be written otherwise.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

use crate::core::Core;
use crate::limits::ROOM_LOOK;
use crate::ports::server::services;

/// Keeps the health told until `stop`; NOT_SERVING at the end.
pub(crate) async fn tell(core: Arc<Core>, health: HealthReporter, stop: CancellationToken) {
    let mut leaderships = core.leaderships.subscribe();
    let mut told = None;
    loop {
        let led = leaderships.borrow_and_update().leader.is_some() && !core.is_stalled() && !stop.is_cancelled();
        let status = if led { ServingStatus::Serving } else { ServingStatus::NotServing };
        // The empty name stands for the whole controller.
        if told.replace(status) != Some(status) {
            for service in services().chain([""]) {
                health.set_service_status(service, status).await;
            }
        }
        if stop.is_cancelled() {
            return;
        }
        tokio::select! {
            () = stop.cancelled() => {}
            () = drydock_service_io::host::rounds::pause(ROOM_LOOK) => {}
            changed = leaderships.changed() => if changed.is_err() { return },
        }
    }
}
