//! A real controller refuses the same requests and templates as the offline path. The inputs are those of the tests in memory.

#[path = "../../../../controller/check/tests/agreement/judgement.rs"]
mod judgement;
#[allow(dead_code, reason = "only the mutation suite reads the labels")]
#[path = "../../../../controller/check/tests/mutation/mutant.rs"]
mod mutant;
#[allow(dead_code, reason = "only the services' tests read the successful requests")]
#[path = "../../../../controller/services/all/tests/generated/player/mod.rs"]
mod player;
mod requests;
#[path = "../../../../controller/check/tests/agreement/samples.rs"]
mod samples;
mod templates;

const TESTS_OF_SERVICES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../controller/services/all/tests");
