//! The region and the account of a cluster whose configuration names none.

/// The default region of a controller that is given none.
pub const DEFAULT_REGION: &str = "us-east-1";

/// The account id of a controller that is given none.
pub const DEFAULT_ACCOUNT: &str = "000000000000";
