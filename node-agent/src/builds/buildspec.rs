//! Reads a buildspec of version 0.2.

use std::collections::BTreeMap;
use std::fmt;

use drydock_model::builds::Order;
use drydock_yaml::with_texts_quoted;
use serde::de::value::SeqAccessDeserializer;
use serde::de::{IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

/// Values in a buildspec, and the bytes of its texts once aliases are expanded. A larger buildspec is refused.
const NODES_MAX: usize = 100_000;
const EXPANDED_BYTES_MAX: usize = 4 << 20;

type Ignored = Option<IgnoredAny>;

/// A key whose entries are all commented out has no value.
fn or_empty<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(from: D) -> Result<T, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Buildspec {
    version: String,
    #[serde(deserialize_with = "or_empty")]
    pub(super) env: Environment,
    #[serde(deserialize_with = "or_empty")]
    pub(super) phases: BTreeMap<String, Option<Phase>>,
    #[serde(deserialize_with = "or_empty")]
    pub(super) artifacts: Artifacts,
    run_as: Ignored,
    proxy: Ignored,
    batch: Ignored,
    reports: Ignored,
    cache: Ignored,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Environment {
    pub(super) shell: Option<String>,
    #[serde(deserialize_with = "or_empty")]
    pub(super) variables: BTreeMap<String, String>,
    #[serde(deserialize_with = "or_empty")]
    pub(super) parameter_store: BTreeMap<String, String>,
    #[serde(deserialize_with = "or_empty")]
    pub(super) secrets_manager: BTreeMap<String, String>,
    #[serde(deserialize_with = "or_empty")]
    pub(super) exported_variables: Vec<String>,
    git_credential_helper: Ignored,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Phase {
    #[serde(deserialize_with = "or_empty")]
    pub(super) commands: Vec<String>,
    #[serde(deserialize_with = "or_empty")]
    pub(super) finally: Vec<String>,
    pub(super) on_failure: Option<String>,
    run_as: Ignored,
    runtime_versions: Ignored,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Artifacts {
    #[serde(deserialize_with = "or_empty")]
    pub(super) files: Patterns,
    #[serde(deserialize_with = "or_empty")]
    pub(super) exclude_paths: Patterns,
    pub(super) base_directory: String,
    pub(super) discard_paths: String,
    name: Ignored,
    enable_symlinks: Ignored,
    s3_prefix: Ignored,
    #[serde(deserialize_with = "or_empty")]
    pub(super) secondary_artifacts: BTreeMap<String, Artifacts>,
}

/// One pattern, or a list of them.
#[derive(Debug, Default)]
pub(super) struct Patterns(Vec<String>);

impl Patterns {
    pub(super) fn all(&self) -> &[String] {
        &self.0
    }
}

// An untagged enum would infer the type of each item, and refuse a name that has a tag or looks like a number.
impl<'de> Deserialize<'de> for Patterns {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(PatternsVisitor)
    }
}

struct PatternsVisitor;

impl<'de> Visitor<'de> for PatternsVisitor {
    type Value = Patterns;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a pattern or a list of patterns")
    }

    fn visit_str<E>(self, pattern: &str) -> Result<Patterns, E> {
        Ok(Patterns(vec![pattern.to_owned()]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<Patterns, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(items)).map(Patterns)
    }
}

impl Buildspec {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let options = serde_saphyr::options! {
            with_snippet: false,
            budget: serde_saphyr::budget! { max_depth: 16, max_nodes: NODES_MAX, max_total_scalar_bytes: EXPANDED_BYTES_MAX },
        };
        let own: Self = serde_saphyr::from_str_with_options(&with_texts_quoted(text, &options), options)
            .map_err(|error| format!("The buildspec is not valid: {}", error.without_snippet()))?;
        if own.version != "0.2" {
            return Err("The buildspec needs `version: 0.2`.".to_owned());
        }
        let mut reactions = own.phases.values().flatten().filter_map(|phase| phase.on_failure.as_deref());
        if let Some(word) = reactions.find(|word| !matches!(*word, "ABORT" | "CONTINUE") && !word.starts_with("RETRY"))
        {
            return Err(format!(
                "The buildspec has `on-failure: {word}`, but the values are ABORT, CONTINUE and RETRY."
            ));
        }
        match own.phases.keys().find(|name| !["install", "pre_build", "build", "post_build"].contains(&name.as_str())) {
            Some(name) => Err(format!(
                "The buildspec has the phase {name}, but the phases are install, pre_build, build and post_build."
            )),
            None => Ok(own),
        }
    }

    /// The settings that have no effect.
    pub(super) fn ignored(&self, order: &Order) -> Vec<&'static str> {
        let in_a_phase = |has: fn(&Phase) -> bool| self.phases.values().flatten().any(has);
        let all = [
            ("run-as", self.run_as.is_some() || in_a_phase(|phase| phase.run_as.is_some())),
            ("runtime-versions", in_a_phase(|phase| phase.runtime_versions.is_some())),
            (
                "on-failure: RETRY",
                in_a_phase(|phase| phase.on_failure.as_ref().is_some_and(|text| text.starts_with("RETRY"))),
            ),
            ("proxy", self.proxy.is_some()),
            ("batch", self.batch.is_some()),
            ("reports", self.reports.is_some()),
            ("cache", self.cache.is_some()),
            ("exported-variables", !self.env.exported_variables.is_empty() && order.exports.is_none()),
            ("git-credential-helper", self.env.git_credential_helper.is_some()),
            ("artifacts.name", self.artifacts.name.is_some()),
            ("enable-symlinks", self.artifacts.enable_symlinks.is_some()),
            ("s3-prefix", self.artifacts.s3_prefix.is_some()),
            (
                "secondary-artifacts",
                !self.artifacts.secondary_artifacts.is_empty() && order.secondary_artifacts.is_empty(),
            ),
        ];
        all.into_iter().filter(|(_, is_given)| *is_given).map(|(name, _)| name).collect()
    }
}
