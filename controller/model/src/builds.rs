//! What controllers, agents and runners must agree on about the tasks of CodeBuild.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The container's variable that has the [`Order`], as JSON.
pub const ORDER: &str = "DRYDOCK_BUILD";
/// The phases of a runner, in their order.
pub const PHASES: [&str; 6] = ["DOWNLOAD_SOURCE", "INSTALL", "PRE_BUILD", "BUILD", "POST_BUILD", "UPLOAD_ARTIFACTS"];
/// The bit that tells a runner's report from other exit codes.
const REPORTED: u8 = 64;

/// The work of one build.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Order {
    /// A zip in S3 as `BUCKET/KEY`. Empty for a build without a source.
    pub source: String,
    /// The buildspec itself, its path in the source, or its ARN in S3. Empty for `buildspec.yml`.
    pub buildspec: String,
    /// The project's variables and their overrides, each with its type and its value. They win over the buildspec's variables.
    pub variables: BTreeMap<String, (String, String)>,
    /// Where the artifacts go, as `BUCKET/KEY`. Empty for a build without artifacts.
    pub artifacts: String,
    /// The artifacts are one zip instead of the objects of a folder.
    pub is_zipped: bool,
    /// The image's own Docker daemon should be started.
    pub is_privileged: bool,
}

/// The exit code by which a runner reports the phases that have failed.
#[must_use]
pub fn exit_code(failed: &[&str]) -> u8 {
    let bits = PHASES.iter().enumerate().filter(|(_, phase)| failed.contains(phase));
    bits.fold(0, |code, (at, _)| code | REPORTED | (1 << at))
}

/// The phases that have failed. `None` if the exit code isn't a runner's report. No phase follows a failed download, which rules out Docker's
/// own codes 125 and 127.
#[must_use]
pub fn failed_phases(code: i32) -> Option<Vec<&'static str>> {
    let failed: Vec<_> = (0..).zip(PHASES).filter(|(at, _)| code & (1 << at) != 0).map(|(_, phase)| phase).collect();
    (i32::from(exit_code(&failed)) == code && (code & 1 == 0 || failed.len() == 1)).then_some(failed)
}
