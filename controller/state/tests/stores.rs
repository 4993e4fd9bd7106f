//! Each command of the services beside ECS, once.

use drydock_proto::{secretsmanager as sm, ssm};
use drydock_state::command::{Call, NewSecretValue, ParameterChange, PutParameter, SecretChange};
use drydock_state::row::Sealed;
use drydock_state::{Command, Key, ScopeId, SecretKey};

fn text(text: &str) -> Option<String> {
    Some(text.to_owned())
}

/// In the order of their wire numbers.
pub(crate) fn of_the_stores() -> Vec<Command> {
    let (name, key) = (text("n"), vec!["k".to_owned()]);
    let kind = Some(ssm::ResourceTypeForTagging::Parameter.into());
    let value = || NewSecretValue { version_id: "v".into(), binary: true, value: Sealed::new([1, 2]) };
    let parameters = [
        ParameterChange::Put(Box::new(PutParameter {
            request: ssm::PutParameterRequest { name: name.clone(), ..Default::default() },
            value: Sealed::new([1, 2]),
        })),
        ParameterChange::Delete(ssm::DeleteParameterRequest { name: name.clone() }),
        ParameterChange::DeleteAll(ssm::DeleteParametersRequest { names: key.clone() }),
        ParameterChange::Tag(ssm::AddTagsToResourceRequest {
            resource_type: kind,
            resource_id: name.clone(),
            tags: vec![ssm::Tag { key: text("k"), value: text("v") }],
        }),
        ParameterChange::Untag(ssm::RemoveTagsFromResourceRequest {
            resource_type: kind,
            resource_id: name.clone(),
            tag_keys: key.clone(),
        }),
    ];
    let secrets = [
        SecretChange::Create(
            Box::new(sm::CreateSecretRequest { name: name.clone(), ..Default::default() }),
            Some(value()),
        ),
        SecretChange::Put(sm::PutSecretValueRequest { secret_id: name.clone(), ..Default::default() }, value()),
        SecretChange::Update(sm::UpdateSecretRequest { secret_id: name.clone(), ..Default::default() }, None),
        SecretChange::Delete(sm::DeleteSecretRequest { secret_id: name.clone(), ..Default::default() }),
        SecretChange::Restore(sm::RestoreSecretRequest { secret_id: name.clone() }),
        SecretChange::Tag(sm::TagResourceRequest { secret_id: name.clone(), tags: vec![] }),
        SecretChange::Untag(sm::UntagResourceRequest { secret_id: name.clone(), tag_keys: key }),
        SecretChange::Stage(sm::UpdateSecretVersionStageRequest { secret_id: name, ..Default::default() }),
    ];
    let reap = Command::Reap(vec![Key::Secret(SecretKey { scope: ScopeId(1), name: "n".into() })]);
    parameters
        .into_iter()
        .map(Command::Parameter)
        .chain(secrets.into_iter().map(Command::Secret))
        .chain([reap, Command::Call(Call { operation: "/drydock.iam.v1.Iam/CreateRole".into(), request: vec![1, 2] })])
        .collect()
}
