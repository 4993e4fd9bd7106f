//! What controllers, agents and runners must agree on about the tasks of CodeBuild.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The container's variable that has the [`Order`], as JSON.
pub const ORDER: &str = "DRYDOCK_BUILD";
/// A JSON object with the buildspec's exported variables.
pub const EXPORTS_FILE: &str = "variables.json";
/// The phases of a runner, in their order.
pub const PHASES: [&str; 6] = ["DOWNLOAD_SOURCE", "INSTALL", "PRE_BUILD", "BUILD", "POST_BUILD", "UPLOAD_ARTIFACTS"];
/// The bit that tells a runner's report from other exit codes.
const REPORTED: u8 = 64;
/// The bit of a build that was cut short. No signal has such a high code.
const CUT_SHORT: u8 = 128;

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
    /// The version of the source's object. Like the following fields, it is left out if it is empty, because orders are part of the state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source_version: Option<String>,
    /// A pipeline's further input artifacts by their names, each a zip as `BUCKET/KEY`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub secondary_sources: BTreeMap<String, String>,
    /// A pipeline's output artifacts if it has several, in the same form. They are the buildspec's `secondary-artifacts`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub secondary_artifacts: BTreeMap<String, String>,
    /// Where a pipeline expects a zip with [`EXPORTS_FILE`], as `BUCKET/KEY`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exports: Option<String>,
}

/// How a build has ended. A runner tells this by its exit code.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// The phases that have failed, in their order.
    pub failed: Vec<&'static str>,
    /// No phase has run after the last failure.
    pub is_cut_short: bool,
}

impl Report {
    /// Zero for a success.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        let bits = PHASES.iter().enumerate().filter(|(_, phase)| self.failed.contains(phase));
        bits.fold(0, |code, (at, _)| code | REPORTED | (u8::from(self.is_cut_short) * CUT_SHORT) | (1 << at))
    }

    /// `None` if the exit code isn't a runner's report. No phase follows a failed download, which rules out Docker's own codes.
    #[must_use]
    pub fn of(code: i32) -> Option<Self> {
        let failed = (0..).zip(PHASES).filter(|(at, _)| code & (1 << at) != 0).map(|(_, phase)| phase).collect();
        let report = Self { failed, is_cut_short: code & i32::from(CUT_SHORT) != 0 };
        (i32::from(report.exit_code()) == code && (code & 1 == 0 || report.failed.len() == 1)).then_some(report)
    }
}
