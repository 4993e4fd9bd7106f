//! The bounds of the registry, each with its unit and with what happens there.

use std::time::Duration;

/// Uploads of layers that wait for their next request. One more: the one that has waited longest is given up.
pub const LAYER_UPLOADS_MAX: usize = 256;
/// One that has waited for so long is given up, too.
pub const LAYER_UPLOAD_IDLE_MAX: Duration = Duration::from_secs(10 * 60);
/// Bytes of a host and port by which the registry is known. Under a longer one repositories have AWS's names.
pub const REGISTRY_ADDRESS_BYTES_MAX: usize = 260;
