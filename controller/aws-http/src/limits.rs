//! The bounds of the AWS port's connections and bodies, each with its unit and with what happens there.

use std::time::Duration;

/// Bytes of a request on the AWS wire that may carry a zip in base64. A larger request is refused.
pub const FUNCTION_REQUEST_BYTES_MAX: usize = 70_167_211;
/// Bytes of a request that carries ECR's largest part of a layer, 20 MiB, in Base64. A larger request is refused.
pub const LAYER_PART_REQUEST_BYTES_MAX: usize = 27 << 20;
/// Bytes of a request with records or items. A larger request is refused. Followers forward it to the leader, with CBOR's bytes as Base64.
pub const DATA_REQUEST_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Connections to the AWS port that are served at once, and no more than half the files that the process may have open: one
/// that is idle costs some 20 KiB. One more gets HTTP 503 with AWS's `ThrottlingException`.
pub const AWS_CONNECTIONS_MAX: usize = 10_000;
/// Connections to the AWS port that are being refused at once, and no more than a sixteenth of the files. One more isn't
/// taken yet: the system keeps it.
pub const AWS_REFUSALS_MAX: usize = 1_024;
/// Wait for a refused client to send its headers, and then to take the answer; then the connection is closed.
pub const AWS_REFUSED_MAX: Duration = Duration::from_secs(5);
/// Bytes of a request's headers on the AWS wire. More is refused with HTTP 431.
pub const AWS_HEAD_BYTES_MAX: usize = 64 * 1024;
/// Wait for the headers of a request on the AWS wire, from the begin of the connection or from the answer before: then the
/// connection is closed. AWS's load balancers close idle connections after the same time, so clients know it.
pub const AWS_HEAD_MAX: Duration = Duration::from_secs(60);
/// A client of the AWS wire that takes nothing of its answer for this long loses its connection.
pub const AWS_STALL_MAX: Duration = Duration::from_secs(30);
/// Wait after a connection to the AWS port couldn't be taken for want of files or memory.
pub const AWS_ACCEPT_RETRY: Duration = Duration::from_millis(50);
/// Bytes of bodies and of answers that the AWS wire holds, above which no more requests begin: they are refused with
/// `ThrottlingException`. Ten thousand requests at once for a hundred tasks each would hold gigabytes.
pub const AWS_HELD_BYTES_MAX: usize = 128 * 1024 * 1024;
/// Wait for the body of a request on the AWS wire.
pub const AWS_BODY_MAX: Duration = Duration::from_secs(30);
/// Bytes beyond its limit that are read of a body on the AWS wire, to refuse it; then the connection is closed.
pub const AWS_BODY_READ_MAX: usize = 64 * 1024 * 1024;
/// Requests that are with another cloud (`aws.fallback_endpoint`), and no more than an eighth of the files that the process may have open. One
/// more is refused with `ThrottlingException`.
pub const FALLBACK_REQUESTS_MAX: usize = 1_000;
/// Wait for a connection to it; then the request is refused.
pub const FALLBACK_CONNECT_MAX: Duration = Duration::from_secs(5);
/// Wait for its answer, and for each further part of that: as long as a Lambda function may run. Then the request has failed, or its
/// connection is closed.
pub const FALLBACK_ANSWER_MAX: Duration = Duration::from_mins(15);
/// Bytes of a body that is handed on, of which only what is under way is held: S3's largest object in one request, with the
/// signatures of its parts. A longer one is refused or cut off.
pub const FALLBACK_BODY_BYTES_MAX: u64 = 6 * 1024 * 1024 * 1024;
