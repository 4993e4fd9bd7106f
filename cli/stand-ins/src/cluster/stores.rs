//! Secrets and parameters, with their values.

use drydock_client::client::client_token;
use drydock_client::failure::Failure;
use drydock_cloudformation::placeholder::{self, is_placeholder};
use drydock_model::requests::secrets::SUFFIX_CHARS;
use drydock_proto::secretsmanager::{
    CreateSecretRequest, DescribeSecretRequest, GetSecretValueRequest, PutSecretValueRequest,
};
use drydock_proto::ssm::{
    DescribeParametersRequest, GetParameterRequest, Parameter, ParameterStringFilter, ParameterTier, ParameterType,
    PutParameterRequest,
};
use serde_json::{Map, Value};

use super::{DESCRIPTION, Provided, Visit, some};
use crate::given::Given;
use crate::kind::{Kind, StandIn};
use crate::ledger::Invention;
use crate::need::{Need, Shape};
use crate::values::{Slot, text_of};

const NO_SECRET: &[&str] = &["ResourceNotFoundException", "ValidationException", "InvalidParameterException"];
const NO_PARAMETER: &[&str] = &["ParameterNotFound", "ParameterVersionNotFound", "ValidationException"];

/// A secret's name without the six characters that may end its ARN.
fn without_suffix(name: &str) -> Option<&str> {
    name.rsplit_once('-').filter(|(_, suffix)| suffix.len() == SUFFIX_CHARS).map(|(name, _)| name)
}

/// The source of a stored value: the one under which the user has set it, or else the caller's.
fn content_source(given: &Given, source: &str, kind: Kind, name: &str) -> String {
    let (prefix, attribute) = if kind == Kind::Secret { ("secret", "secret_string") } else { ("ssm", "value") };
    let usual = if source.contains("data.aws_") { format!("{source}.{attribute}") } else { source.to_owned() };
    let short = without_suffix(name).filter(|_| kind == Kind::Secret);
    let others = [name].into_iter().chain(short).map(|name| format!("{prefix}.{name}"));
    [usual.clone()].into_iter().chain(others).find(|source| given.touches(source)).unwrap_or(usual)
}

/// The text to store in place of the current one, if that must change. Keys are only added, unless the user has set them.
fn merged(given: &Given, source: &str, current: &str, draft: &str) -> Option<String> {
    let object = |text: &str| serde_json::from_str::<Map<String, Value>>(text).ok();
    let new = match (object(current), object(draft)) {
        (Some(mut fields), Some(drafted)) => {
            let before = fields.clone();
            for (key, value) in drafted {
                if !fields.contains_key(&key) || given.get(&format!("{source}.{key}")).is_some() {
                    fields.insert(key, value);
                }
            }
            return (fields != before).then(|| Value::Object(fields).to_string());
        }
        _ if given.get(source).is_some() => draft,
        // An invented text gives way to the keys that another reader needs.
        (None, Some(_)) if is_placeholder(current) => draft,
        _ => current,
    };
    (new != current).then(|| new.to_owned())
}

impl Visit<'_> {
    /// Finds or creates a secret or a parameter.
    pub(super) async fn stored(
        &mut self,
        source: &str,
        kind: Kind,
        asked: Option<&str>,
        content: Option<&Need>,
    ) -> Result<StandIn, Failure> {
        let found = match asked {
            Some(asked) => self.find_stored(kind, asked).await?,
            None => None,
        };
        let name =
            asked.and_then(|asked| kind.name_in(asked)).unwrap_or_else(|| kind.invented_name(asked.unwrap_or(source)));
        self.fill(source, kind, found, &name, content).await
    }

    pub(super) async fn find_stored(&mut self, kind: Kind, asked: &str) -> Result<Option<StandIn>, Failure> {
        let name = kind.name_in(asked).filter(|name| name != asked);
        // An ARN from a real account ends with other characters than that of the secret which the user has created here.
        let short = name.as_deref().and_then(without_suffix).filter(|_| kind == Kind::Secret);
        for text in [Some(asked), name.as_deref(), short].into_iter().flatten() {
            if let Some(found) = self.find(kind, text).await? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Creates the secret or parameter unless it was found, and gives it the content.
    pub(super) async fn fill(
        &mut self,
        source: &str,
        kind: Kind,
        found: Option<StandIn>,
        name: &str,
        content: Option<&Need>,
    ) -> Result<StandIn, Failure> {
        let found = match found {
            None => self.find(kind, name).await?,
            found => found,
        };
        let content_source = content_source(self.given, source, kind, found.as_ref().map_or(name, |found| &found.name));
        let any = Need::default();
        let content = content.or((kind == Kind::Parameter || self.given.touches(&content_source)).then_some(&any));
        let provided = match (found, content) {
            (Some(found), _) => self.adopt(kind, found).await?,
            // A parameter can't exist without a value, and templates read its first version.
            (None, Some(need)) if kind == Kind::Parameter => {
                let draft = self.draft(&content_source, name, need).await?;
                self.put_parameter(name, &draft, matches!(need.shape, Shape::List { .. } | Shape::Joined(..))).await?;
                self.creations += 1;
                self.provide(kind, &Slot::of(source), Some(name)).await?
            }
            (None, _) => self.named(kind, name, false).await?,
        };
        match content {
            Some(need) if kind == Kind::Secret => self.fill_secret(&content_source, &provided, need).await?,
            Some(need) => self.fill_parameter(&content_source, &provided.stand_in, need).await?,
            None => {}
        }
        self.record_store(source, &content_source, &provided);
        Ok(provided.stand_in)
    }

    /// A store whose value is listed needs no line of its own.
    fn record_store(&mut self, source: &str, content_source: &str, provided: &Provided) {
        let fields = format!("{content_source}.");
        let is_content =
            |invention: &&mut Invention| invention.source == content_source || invention.source.starts_with(&fields);
        let Some(listed) = self.ledger.inventions.values_mut().find(is_content).filter(|_| provided.is_invented) else {
            return self.record(source, provided, None);
        };
        let invention = Invention { ids: provided.stand_in.identifiers().cloned().collect(), ..listed.clone() };
        self.ledger.record(invention);
    }

    async fn draft(&mut self, source: &str, name: &str, need: &Need) -> Result<String, Failure> {
        let need = Need { names: [need.names.as_slice(), &[name.to_owned()]].concat(), shape: need.shape.clone() };
        // Keys that the user has set one by one make the value an object.
        let has_keys = matches!(need.shape, Shape::Any | Shape::Text) && self.given.fields(source).next().is_some();
        let shape = match need.shape {
            _ if has_keys => Shape::Object([].into()),
            Shape::Any => Shape::Text,
            Shape::List { .. } => Shape::Joined(",".to_owned(), Box::new(need.clone())),
            shape => shape,
        };
        Ok(text_of(&Box::pin(self.value(source, &Need { names: need.names, shape })).await?))
    }

    pub(super) async fn find_secret(&self, id: &str) -> Result<Option<StandIn>, Failure> {
        let found = self.read_unless(NO_SECRET, DescribeSecretRequest { secret_id: some(id) }).await?;
        Ok(found.map(|one| StandIn::new(one.arn(), one.arn(), one.name()).with("description", one.description())))
    }

    pub(super) async fn create_secret(&self, name: &str) -> Result<(), Failure> {
        self.write(CreateSecretRequest { name: some(name), description: some(DESCRIPTION), ..Default::default() })
            .await
            .map(drop)
    }

    async fn fill_secret(&mut self, source: &str, secret: &Provided, need: &Need) -> Result<(), Failure> {
        let StandIn { arn, name, .. } = &secret.stand_in;
        let request = GetSecretValueRequest { secret_id: some(arn), ..Default::default() };
        let current = match self.read_unless(NO_SECRET, request).await {
            // The secret is scheduled for deletion, and its readers report that.
            Err(failure) if failure.is_exception("InvalidRequestException") => return Ok(()),
            current => current?,
        };
        // If a value that the stack has written lacks a key, that is the stack's mistake.
        let is_stand_in = secret.stand_in.text("description") == DESCRIPTION;
        if current.as_ref().is_some_and(|current| !is_stand_in && !is_placeholder(current.version_id())) {
            return Ok(());
        }
        let draft = self.draft(source, name, need).await?;
        let new = match current {
            Some(current) => merged(self.given, source, current.secret_string(), &draft),
            None => Some(draft),
        };
        if new.is_some() {
            // The token becomes the version's id, and so marks the value as invented.
            let client_request_token = Some(format!("{}{}", placeholder::of(source), client_token()?));
            self.write(PutSecretValueRequest {
                secret_id: some(arn),
                secret_string: new,
                client_request_token,
                ..Default::default()
            })
            .await?;
            self.creations += 1;
        }
        Ok(())
    }

    pub(super) async fn parameter(&self, name: &str) -> Result<Option<Parameter>, Failure> {
        let request = GetParameterRequest { name: some(name), with_decryption: Some(true) };
        Ok(self.read_unless(NO_PARAMETER, request).await?.and_then(|found| found.parameter))
    }

    pub(super) async fn find_parameter(&self, name: &str) -> Result<Option<StandIn>, Failure> {
        let Some(found) = self.parameter(name).await? else { return Ok(None) };
        let filter =
            ParameterStringFilter { key: some("Name"), option: some("Equals"), values: vec![found.name().to_owned()] };
        let request = DescribeParametersRequest { parameter_filters: vec![filter], ..Default::default() };
        let described = self.read(request).await?.parameters.pop().unwrap_or_default();
        Ok(Some(StandIn::new(found.name(), found.arn(), found.name()).with("description", described.description())))
    }

    pub(super) async fn put_parameter(&self, name: &str, value: &str, is_list: bool) -> Result<(), Failure> {
        let request = PutParameterRequest {
            name: some(name),
            value: some(value),
            r#type: Some(if is_list { ParameterType::StringList } else { ParameterType::String }.into()),
            description: some(DESCRIPTION),
            tier: Some(ParameterTier::IntelligentTiering.into()),
            overwrite: Some(true),
            ..Default::default()
        };
        self.write(request).await.map(drop)
    }

    async fn fill_parameter(&mut self, source: &str, parameter: &StandIn, need: &Need) -> Result<(), Failure> {
        if parameter.text("description") != DESCRIPTION {
            return Ok(());
        }
        let current = self.parameter(&parameter.name).await?.unwrap_or_default();
        let draft = self.draft(source, &parameter.name, need).await?;
        if let Some(new) = merged(self.given, source, current.value(), &draft) {
            self.put_parameter(&parameter.name, &new, current.r#type() == ParameterType::StringList).await?;
            self.creations += 1;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_stored_value_gains_keys_and_follows_the_user() {
        let given = Given([("secret.a.user".to_owned(), json!("ann")), ("secret.b".to_owned(), json!("mine"))].into());
        let invented = placeholder::of("any");
        let table = [
            (
                "secret.a",
                r#"{"host":"edited"}"#,
                r#"{"host":"new","port":"1"}"#,
                Some(r#"{"host":"edited","port":"1"}"#),
            ),
            ("secret.a", r#"{"user":"app"}"#, r#"{"user":"ann"}"#, Some(r#"{"user":"ann"}"#)),
            ("secret.a", r#"{ "host": "edited" }"#, r#"{"host":"new"}"#, None),
            ("secret.a", r#"{"host":"edited"}"#, "text", None),
            ("secret.a", "edited", r#"{"host":"new"}"#, None),
            ("secret.a", &invented, r#"{"host":"new"}"#, Some(r#"{"host":"new"}"#)),
            ("secret.b", "earlier", "mine", Some("mine")),
            ("secret.b", "mine", "mine", None),
        ];
        for (source, current, draft, new) in table {
            assert_eq!(merged(&given, source, current, draft).as_deref(), new, "{current} {draft}");
        }
    }

    #[test]
    fn a_stored_value_can_be_set_by_its_lookup_or_by_its_name() {
        let given = Given([("secret.db.user".to_owned(), json!("ann")), ("ssm./a".to_owned(), json!("b"))].into());
        let table = [
            ("data.aws_ssm_parameter.x", Kind::Parameter, "/x", "data.aws_ssm_parameter.x.value"),
            ("data.aws_ssm_parameter.x", Kind::Parameter, "/a", "ssm./a"),
            ("secret.db-AbCdEf", Kind::Secret, "db-AbCdEf", "secret.db"),
            ("secret.other", Kind::Secret, "other", "secret.other"),
        ];
        for (source, kind, name, expected) in table {
            assert_eq!(content_source(&given, source, kind, name), expected);
        }
    }
}
