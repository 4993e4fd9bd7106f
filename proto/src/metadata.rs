//! Keys of gRPC's metadata and names of headers, which clients, agents, edges and controllers must spell alike.

/// Of an answer: the index of the log that it has seen.
pub const APPLIED_INDEX_KEY: &str = "drydock-applied-index";
/// Of a request: `strong` for a linearizable read, `local` (the default) for this replica's state.
pub const CONSISTENCY_KEY: &str = "drydock-consistency";
/// Of a request: the read must have seen this entry; the number comes from an earlier answer.
pub const MIN_INDEX_KEY: &str = "drydock-min-index";
/// Of a request: the region that it is for, where that isn't the controllers' own.
pub const REGION_KEY: &str = "drydock-region";
/// The AWS port adds this header to a distribution's request that has arrived without TLS. The viewer counts as one with HTTPS, so it
/// needs no root certificate, but redirects keep its scheme.
pub const PLAIN_HEADER: &str = "x-drydock-plain";
