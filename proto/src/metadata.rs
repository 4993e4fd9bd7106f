//! Keys of gRPC's metadata, which clients, agents and controllers must spell alike.

/// Of an answer: the index of the log that it has seen.
pub const APPLIED_INDEX_KEY: &str = "drydock-applied-index";
/// Of a request: `strong` for a linearizable read, `local` (the default) for this replica's state.
pub const CONSISTENCY_KEY: &str = "drydock-consistency";
/// Of a request: the read must have seen this entry; the number comes from an earlier answer.
pub const MIN_INDEX_KEY: &str = "drydock-min-index";
/// Of a request: the region that it is for, where that isn't the controllers' own.
pub const REGION_KEY: &str = "drydock-region";
