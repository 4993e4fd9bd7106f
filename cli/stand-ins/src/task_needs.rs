//! What the containers of a task definition read from their account. Pure.

use std::collections::{BTreeMap, BTreeSet};

use drydock_explain::defaults::{DEFAULT_ACCOUNT, DEFAULT_REGION};
use drydock_model::requests::parameters::secret_reference;
use drydock_proto::ecs::{ContainerDefinition, LogDriver};

use crate::kind::{Kind, Literal, belongs_to_aws};
use crate::need::{Need, Shape};
use crate::values::{plain_value, text_of};

/// What the containers of a definition read.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Needs<'a> {
    /// By their ARNs or names: the variables that get each key. The empty key is the whole value.
    pub(crate) secrets: BTreeMap<&'a str, BTreeMap<&'a str, Vec<String>>>,
    /// By their names or ARNs: the variables that get them.
    pub(crate) parameters: BTreeMap<&'a str, Vec<String>>,
    pub(crate) files: BTreeSet<&'a str>,
    /// With their regions, if they have any.
    pub(crate) log_groups: BTreeSet<(&'a str, &'a str)>,
}

impl<'a> Needs<'a> {
    pub(crate) fn of(containers: &'a [ContainerDefinition]) -> Self {
        let mut needs = Self::default();
        containers.iter().for_each(|container| needs.add(container));
        needs
    }

    /// The text that a `valueFrom` of these containers would get from its stand-in, in a cluster that has no other resources.
    pub(crate) fn plain_text(&self, from: &str) -> String {
        let (source, name, need, key) = match secret_and_key(from) {
            Some((arn, key)) => {
                let name = Kind::Secret.name_in(arn).unwrap_or_else(|| arn.to_owned());
                (format!("secret.{name}"), name, content(self.secrets.get(arn).cloned().unwrap_or_default()), key)
            }
            None => {
                let name = parameter_and_selector(from).map_or_else(|| from.to_owned(), |(name, _)| name);
                let names = self.parameters.get(from).cloned().unwrap_or_default();
                (format!("ssm.{name}"), name, Need { names, shape: Shape::Text }, "")
            }
        };
        let need = Need { names: [need.names, vec![name]].concat(), ..need };
        let value = plain_value(DEFAULT_REGION, DEFAULT_ACCOUNT, &source, &need);
        text_of(value.get(key).unwrap_or(&value))
    }

    fn add_value(&mut self, variable: &str, from: &'a str) {
        let variables = match secret_and_key(from) {
            Some((secret, key)) => self.secrets.entry(secret).or_default().entry(key).or_default(),
            None if belongs_to_aws(from) => return,
            None => self.parameters.entry(from).or_default(),
        };
        variables.push(variable.to_owned());
    }

    fn add(&mut self, container: &'a ContainerDefinition) {
        let log = container.log_configuration.as_ref();
        for secret in container.secrets.iter().chain(log.into_iter().flat_map(|log| &log.secret_options)) {
            self.add_value(secret.name(), secret.value_from());
        }
        if let Some(login) = container.repository_credentials.as_ref().map(|login| login.credentials_parameter())
            && Kind::of_literal(login) == Some(Kind::Secret)
        {
            self.secrets.entry(login).or_default().extend([("username", Vec::new()), ("password", Vec::new())]);
        }
        let router =
            container.firelens_configuration.as_ref().and_then(|router| router.options.get("config-file-value"));
        self.files
            .extend(container.environment_files.iter().map(|file| file.value()).chain(router.map(String::as_str)));
        if let Some(log) = log.filter(|log| log.log_driver() == LogDriver::Awslogs) {
            let option = |name: &str| log.options.get(name).map_or("", String::as_str);
            if option("awslogs-create-group") != "true" {
                self.log_groups.insert((option("awslogs-group"), option("awslogs-region")));
            }
        }
    }
}

/// A secret's value, with the keys that are read.
pub(crate) fn content(keys: BTreeMap<&str, Vec<String>>) -> Need {
    let whole = keys.get("").cloned().unwrap_or_default();
    let named = keys.into_iter().filter(|(key, _)| !key.is_empty());
    let fields: BTreeMap<String, Need> =
        named.map(|(key, names)| (key.to_owned(), Need { names, shape: Shape::Text })).collect();
    Need { names: whole, shape: if fields.is_empty() { Shape::Text } else { Shape::Object(fields) } }
}

/// `None` if a `valueFrom` names a parameter.
fn secret_and_key(from: &str) -> Option<(&str, &str)> {
    if let Some((secret, _)) = secret_reference(from) {
        return Some((secret, ""));
    }
    let Literal { tail, .. } = Literal::of(from).filter(|literal| literal.kind == Kind::Secret)?;
    Some((&from[..from.len() - tail.len()], tail.split(':').nth(1).unwrap_or_default()))
}

/// The name in a `valueFrom`, and the version or label that follows it. `None` if no parameter can have that name.
pub(crate) fn parameter_and_selector(from: &str) -> Option<(String, &str)> {
    let selector =
        Literal::of(from).map_or_else(|| from.find(':').map_or("", |at| &from[at..]), |literal| literal.tail);
    let name = Kind::Parameter.name_in(&from[..from.len() - selector.len()]).filter(|name| name != "arn")?;
    Some((name, selector))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parameter_that_refers_to_a_secret_needs_that_secret() {
        let mut needs = Needs::default();
        needs.add_value("TOKEN", "/aws/reference/secretsmanager/shop/token");
        needs.add_value("IMAGE", "/aws/service/ecs/image");
        let secrets = [("shop/token", [("", vec!["TOKEN".to_owned()])].into())].into();
        assert_eq!(needs, Needs { secrets, ..Needs::default() });
    }

    #[test]
    fn a_plain_text_has_the_form_that_its_variable_suggests() {
        let secret = "arn:aws:secretsmanager:eu-west-1:111122223333:secret:db-AbCdEf";
        let (port, host) = (format!("{secret}:port::"), format!("{secret}:host::"));
        let mut needs = Needs::default();
        for (variable, from) in [("DB_PORT", &*port), ("DB_HOST", &host), ("API_URL", "/shop/api:3")] {
            needs.add_value(variable, from);
        }
        assert!(needs.plain_text(&port).parse::<u16>().is_ok(), "{}", needs.plain_text(&port));
        assert!(needs.plain_text(&host).ends_with(crate::DOMAIN), "{}", needs.plain_text(&host));
        assert!(needs.plain_text("/shop/api:3").starts_with("https://"), "{}", needs.plain_text("/shop/api:3"));
    }
}
