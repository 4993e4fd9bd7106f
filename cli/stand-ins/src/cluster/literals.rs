//! Replaces the literal ids and ARNs of a real account.

use drydock_client::failure::Failure;
use drydock_cloudformation::placeholder::is_placeholder;
use drydock_model::arn::is_region_name;

use super::Visit;
use crate::kind::{Kind, Literal, belongs_to_aws};
use crate::ledger::Invention;
use crate::values::{Slot, text_of};

/// The kind of a text that may need a stand-in, and the region of its ARN.
pub(crate) fn replaceable(text: &str, named: Option<Kind>) -> Option<(Kind, Option<&str>)> {
    let kind = match Kind::of_literal(text) {
        // ECS accepts any role, and a policy's principals must stay foreign.
        Some(Kind::Role) => named.filter(|named| *named == Kind::Role)?,
        Some(kind) => kind,
        None => named.filter(|_| !text.is_empty() && !text.starts_with("arn:"))?,
    };
    let region = Literal::of(text).map(|literal| literal.arn.region).filter(|region| !region.is_empty());
    // A task reads all parameters in its own region.
    let region = region.filter(|_| kind != Kind::Parameter);
    (!belongs_to_aws(text) && region.is_none_or(is_region_name)).then_some((kind, region))
}

impl Visit<'_> {
    pub(crate) async fn replacement(&mut self, text: &str, kind: Kind) -> Result<Option<String>, Failure> {
        if let Some(value) = self.given.get(text) {
            return Ok(Some(text_of(value)).filter(|value| value != text));
        }
        if let Some(Literal { kind: Kind::Parameter, arn, .. }) = Literal::of(text) {
            // Nothing refuses a missing parameter until a task starts, and it is supplied with the task's definition.
            let local = (!self.scope.contains(&arn)).then_some(self.arn("ssm", arn.resource));
            if let Some(local) = &local {
                let (source, value) = (text.to_owned(), local.as_str().into());
                self.ledger.record(Invention { source, value, ids: vec![local.clone()], is_guess: false });
            }
            return Ok(local);
        }
        let tail = Literal::of(text).map_or("", |literal| literal.tail);
        let asked = &text[..text.len() - tail.len()];
        let provided = if matches!(kind, Kind::Secret | Kind::Parameter) {
            let found = self.find_stored(kind, asked).await?;
            let name = kind.name_in(asked).unwrap_or_else(|| kind.invented_name(asked));
            match found {
                Some(found) => self.adopt(kind, found).await?,
                None => self.named(kind, &name, false).await?,
            }
        } else {
            self.provide(kind, &Slot::of(text), Some(asked)).await?
        };
        let stand_in = &provided.stand_in;
        let is_found_as_written = stand_in.is_called(asked)
            || (kind == Kind::Secret && self.find_secret(asked).await?.is_some())
            || (kind == Kind::HostedZone && asked.strip_prefix("/hostedzone/") == Some(&stand_in.id));
        let new = match kind {
            _ if is_found_as_written => asked.to_owned(),
            Kind::Key if asked.contains(":alias/") => self.arn("kms", &stand_in.name),
            _ if asked.starts_with("arn:") => stand_in.arn.clone(),
            Kind::Queue if asked.contains("://") => stand_in.id.clone(),
            Kind::Key | Kind::HostedZone | Kind::Namespace | Kind::FileSystem => stand_in.id.clone(),
            _ if stand_in.name.is_empty() || Kind::of_literal(asked).is_some() => stand_in.id.clone(),
            _ => stand_in.name.clone(),
        } + tail;
        if new != text || !(self.is_listed(stand_in) || is_placeholder(text)) {
            self.record(text, &provided, Some(&new));
        }
        Ok((new != text).then_some(new))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_resources_that_may_be_refused_are_replaced() {
        let role = "arn:aws:iam::111122223333:role/deploy";
        let table = [
            ("sg-0a1b2c3d", None, Some((Kind::SecurityGroup, None))),
            ("arn:aws:acm:us-east-1:111122223333:certificate/1", None, Some((Kind::Certificate, Some("us-east-1")))),
            ("Z0123456789ABC", Some(Kind::HostedZone), Some((Kind::HostedZone, None))),
            (role, Some(Kind::Role), Some((Kind::Role, None))),
            (role, None, None),
            ("Z0123456789ABC", None, None),
            ("any text", None, None),
            ("", Some(Kind::Cluster), None),
            ("arn:aws:s3:::assets/*", Some(Kind::Bucket), None),
            ("arn:aws:sns:REGION:111122223333:alerts", None, None),
            ("arn:aws:iam::aws:policy/ReadOnlyAccess", None, None),
            ("alias/aws/ssm", Some(Kind::Key), None),
        ];
        for (text, named, expected) in table {
            assert_eq!(replaceable(text, named), expected, "{text}");
        }
    }
}
