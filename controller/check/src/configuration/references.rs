//! Secrets, parameters, log groups and images that a task definition names, but that don't exist.

use drydock_kit::keyring::open_secret;
use drydock_kit::{Query, Scope};
use drydock_model::local;
use drydock_proto::control::Respect;
use drydock_proto::ecs::Secret;
use serde::de::IgnoredAny;
use serde_json::{Map, Value, json};

use super::first_deployment;
use crate::live::MISSING_SECRET_KEY;
use crate::needs::{self, Needed, Registry, Repository};
use crate::stored::in_use;
use crate::{
    Account, Consequence, Draft, Report, Rule, Starter, Unreadable, Verdict, Workload, describe, is_placeholder,
};

const SECRET_TYPE: &str = "AWS::SecretsManager::Secret";
const NO_SECRET: &str = "Tasks stop with \"ResourceInitializationError: unable to pull secrets or registry auth\".";

pub(super) const MISSING_SECRET: Rule = Rule {
    name: "missing-secret",
    meaning: "A container needs a secret or a parameter that doesn't exist, or names it wrongly.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[
        "Secrets Manager can't find the specified secret",
        "invalid ssm parameters",
        "unexpected ARN format with parameters",
    ],
};

pub(super) const MISSING_LOG_GROUP: Rule = Rule {
    name: "missing-log-group",
    meaning: "A container logs to a group that doesn't exist.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["The specified log group does not exist"],
};

pub(super) const MISSING_IMAGE: Rule = Rule {
    name: "missing-image",
    meaning: "A repository lacks the image that a container needs.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["CannotPullContainerError"],
};

pub(super) const ROTATED_PASSWORD: Rule = Rule {
    name: "rotated-password",
    meaning: "A service reads a password once, but RDS changes it every week.",
    consequence: Consequence::Downtime,
    aws_errors: &["password authentication failed"],
};

pub(super) const PARTIAL_ARN: Rule = Rule {
    name: "partial-secret-arn",
    meaning: "A secret's name ends like a complete ARN, so Secrets Manager doesn't find it by a partial ARN.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["Secrets Manager can't find the specified secret", "AccessDeniedException"],
};

struct References<'a, 'state> {
    account: &'a Account<'state>,
    workload: &'a Workload<'a>,
}

pub(super) fn examine(account: &Account<'_>, workload: &Workload<'_>, report: &mut Report) {
    let references = References { account, workload };
    for need in needs::of(account, workload) {
        let draft = match &need.resource {
            Needed::Secret { id, region, .. } => references.secret(id, region),
            Needed::Parameter { reference, arn, region } => references.parameter(reference, arn, region),
            Needed::LogGroup { name, arn, region, creates_group: false, .. } => references.log_group(name, arn, region),
            Needed::Image { registry: Registry::Ecr(repository), .. } => references.image(repository),
            _ => None,
        };
        let Some(mut draft) = draft else { continue };
        if need.is_dispensable() {
            draft = draft.leads_to(Consequence::BrokenFeature);
        }
        let evidence = format!("Container {} of {} needs it.", need.container, describe(&workload.definition_resource));
        let field = field_of(workload, need.container, &need.resource).unwrap_or_default();
        report.add(draft.at(field).evidence(evidence).affects(&workload.resource));
    }
    for (index, container) in workload.definition.container_definitions.iter().enumerate() {
        for (item, variable) in container.secrets.iter().enumerate() {
            if let Some(draft) =
                references.short_selector(variable).or_else(|| references.json_key(variable.value_from()))
            {
                let field = format!("containerDefinitions/{index}/secrets/{item}/valueFrom");
                report.add(draft.at(field).affects(&workload.resource));
            }
        }
    }
}

/// The field of the task definition by which a container names a resource.
fn field_of(workload: &Workload<'_>, container: &str, resource: &Needed<'_>) -> Option<String> {
    let containers = &workload.definition.container_definitions;
    let index = containers.iter().position(|one| one.name() == container)?;
    let secret = |name: &str| {
        let item = containers[index].secrets.iter().position(|secret| secret.value_from().starts_with(name))?;
        Some(format!("secrets/{item}/valueFrom"))
    };
    let field = match resource {
        Needed::Secret { is_login: true, .. } => "repositoryCredentials".to_owned(),
        Needed::Secret { id, .. } => secret(id)?,
        Needed::Parameter { reference, .. } => secret(reference)?,
        Needed::LogGroup { .. } => "logConfiguration/options/awslogs-group".to_owned(),
        Needed::Image { .. } => "image".to_owned(),
        _ => return None,
    };
    Some(format!("containerDefinitions/{index}/{field}"))
}

/// Why ECR can't describe an image. `None` if it can, or if the image can't be looked up in this region.
pub(crate) fn image_refusal(account: &Account<'_>, repository: &Repository<'_>) -> Option<Unreadable> {
    let Repository { scope, name, version, .. } = repository;
    if scope != account.query.scope || is_placeholder(version) {
        return None;
    }
    let field = if version.starts_with("sha256:") { "imageDigest" } else { "imageTag" };
    let request = json!({ "repositoryName": name, "imageIds": [{ field: version }] });
    account.read::<IgnoredAny>("ecr:DescribeImages", &request).err()
}

/// AWS's `stoppedReason` for simulated tasks, if one of the account's own repositories lacks an image that they need.
pub(crate) fn pull_failure(account: &Account<'_>, workload: &Workload<'_>) -> Option<String> {
    // `drydock dev` neither builds nor pushes a project's images if containers are simulated.
    if !local::owners(&account.query.state.local_projects(), workload.definition.family()).is_empty() {
        return None;
    }
    let references = References { account, workload };
    // A deployment that has resolved a tag keeps its digest, even if the tag is removed later.
    let is_pinned = |container: &str| {
        workload.revision(account.query.state).is_some_and(|row| row.image_digests.contains_key(container))
    };
    needs::of(account, workload).iter().find_map(|need| {
        let Needed::Image { name, registry: Registry::Ecr(repository) } = &need.resource else { return None };
        (!need.is_dispensable() && !is_pinned(need.container) && references.lacks_image(repository)).then(|| {
            format!(
                "CannotPullContainerError: pull image manifest has been retried 1 time(s): failed to resolve ref {name}: {name}: \
                 not found"
            )
        })
    })
}

impl References<'_, '_> {
    fn scope_in(&self, region: &str) -> Scope {
        Scope { region: region.to_owned(), account: self.account.query.scope.account.clone() }
    }

    /// Starts the finding for a resource that doesn't exist here. Placeholders are already listed as not checked.
    fn absent(&self, rule: &Rule, resource_type: &str, arn: &str, name: &str) -> Option<Draft> {
        if is_placeholder(arn) {
            return None;
        }
        let resource = self.account.resource(resource_type, arn, name);
        let subject = describe(&resource);
        let is_foreign = arn.split(':').nth(4).is_some_and(|owner| owner != self.account.query.scope.account);
        Some(if self.account.is_offline() {
            rule.not_checked(resource, format!("The template doesn't create {subject}, so it must exist already."))
        } else if is_foreign {
            rule.not_checked(resource, format!("The {subject} belongs to another account."))
        } else {
            rule.would_fail(resource, format!("The {subject} doesn't exist."))
        })
    }

    fn secret(&self, id: &str, region: &str) -> Option<Draft> {
        let scope = self.scope_in(region);
        let query = Query::new(self.account.query.state, &scope);
        let Ok(secret) = query.state.secret_by_id(&scope, id) else {
            let draft = self.absent(&MISSING_SECRET, SECRET_TYPE, id, id.rsplit(':').next().unwrap_or(id))?;
            return Some(draft.symptom(NO_SECRET).fix("Create the secret, or correct its ARN."));
        };
        let resource = self.account.resource(SECRET_TYPE, secret.document.arn(), secret.document.name());
        let is_partial = id.starts_with("arn:") && id != secret.document.arn();
        if is_partial && needs::ends_like_suffix(id) && !self.account.is_stand_in(&resource.id) {
            let cause = format!("Secrets Manager takes the partial ARN of {} for a complete one.", describe(&resource));
            let draft = PARTIAL_ARN.would_fail(self.workload.definition_resource.clone(), cause).symptom(NO_SECRET);
            return Some(
                draft.evidence("The secret's name ends with a hyphen and six characters.").fix(needs::COMPLETE_ARN_FIX),
            );
        }
        if let Err(refusal) = query.secret_version(id, None, None) {
            // Templates often leave the value for somebody to fill in.
            let verdict = if self.account.is_offline() { Verdict::Hint } else { Verdict::WouldFailOnAws };
            let draft = MISSING_SECRET.found(verdict, resource, "The secret has no value that tasks can read.");
            return Some(
                draft.symptom(NO_SECRET).evidence(refusal.message).fix("Give the secret a value before tasks start."),
            );
        }
        let runs_for_weeks = matches!(self.workload.starter, Starter::Service(..) | Starter::Daemon);
        (runs_for_weeks && secret.document.name().starts_with("rds!")).then(|| {
            ROTATED_PASSWORD
                .hint(resource, "RDS rotates this password every seven days, but a task reads it only at its start.")
                .symptom("After a rotation, new connections fail with \"password authentication failed\".")
                .fix("Give the application its own database user, or let it read the secret when it connects.")
        })
    }

    /// After a secret's ARN, ECS wants either nothing or all three of key, stage and version.
    fn short_selector(&self, variable: &Secret) -> Option<Draft> {
        let fields: Vec<&str> = variable.value_from().split(':').collect();
        let ["arn", _, "secretsmanager", _, _, "secret", _, selector @ ..] = fields.as_slice() else { return None };
        if matches!(selector.len(), 0 | 3) || selector.iter().any(|field| is_placeholder(field)) {
            return None;
        }
        let cause = format!("The valueFrom of {} needs three colons after the secret's ARN.", variable.name());
        let draft = MISSING_SECRET
            .would_fail(self.workload.definition_resource.clone(), cause)
            .symptom("Tasks stop with \"unexpected ARN format with parameters when trying to retrieve ASM secret\".")
            .evidence(format!("The ARN is followed by \":{}\".", selector.join(":")));
        Some(draft.fix("Write ARN:KEY::, which leaves the stage and the version empty."))
    }

    fn json_key(&self, reference: &str) -> Option<Draft> {
        // A running cluster has none, because its agents report a missing key themselves.
        let keyring = self.account.keyring?;
        let fields: Vec<&str> = reference.split(':').collect();
        let [arn_fields @ .., key, "", ""] = fields.as_slice() else { return None };
        let (secret, version) = self.account.query.secret_version(&arn_fields.join(":"), None, None).ok()?;
        let bytes = open_secret(keyring, self.account.query.scope, version).ok()?;
        let value = String::from_utf8_lossy(&bytes);
        let evidence = match serde_json::from_str::<Map<String, Value>>(&value) {
            _ if key.is_empty() || is_placeholder(key) => return None,
            Ok(object) if object.contains_key(*key) => return None,
            Ok(object) => format!("The template gives it the keys {:?}.", Vec::from_iter(object.keys())),
            Err(_) if is_placeholder(&value) => return None,
            Err(_) => "Its value in the template isn't a JSON object.".to_owned(),
        };
        // Unless a service starts with the stack, there is time to store another value.
        let starts_at_once = matches!(self.workload.starter, Starter::Service(service, _) if service.desired_count > 0);
        // Terraform often stores a first value that people replace, and `ignore_changes` doesn't show in the cluster.
        let verdict =
            if starts_at_once && !self.account.is_configuration_only { Verdict::WouldFailOnAws } else { Verdict::Hint };
        let resource = self.account.resource(SECRET_TYPE, secret.document.arn(), secret.document.name());
        let draft = MISSING_SECRET_KEY.found(verdict, resource, format!("The secret has no key {key}."));
        let symptom =
            format!("Tasks stop with \"retrieved secret from Secrets Manager did not contain json key {key}\".");
        Some(draft.symptom(symptom).evidence(evidence).fix("Correct the key in valueFrom, or add it to the secret."))
    }

    fn parameter(&self, reference: &str, arn: &str, region: &str) -> Option<Draft> {
        let scope = self.scope_in(region);
        let is_published_by_aws = arn.contains(":parameter/aws/");
        if is_published_by_aws || Query::new(self.account.query.state, &scope).parameter_version(reference).is_ok() {
            return None;
        }
        let draft = self.absent(&MISSING_SECRET, "AWS::SSM::Parameter", arn, reference)?.symptom(NO_SECRET);
        if self.account.query.state.secret(&scope, reference).is_some() {
            let cause =
                format!("valueFrom gives secret {reference} by its name, which ECS looks up in Parameter Store.");
            let mix_up = MISSING_SECRET.would_fail(self.workload.definition_resource.clone(), cause);
            return Some(mix_up.symptom(NO_SECRET).fix("Use the secret's ARN."));
        }
        Some(draft.fix("Create the parameter, or correct its name."))
    }

    fn log_group(&self, name: &str, arn: &str, region: &str) -> Option<Draft> {
        let state = self.account.query.state;
        if state.log_group(&self.scope_in(region), name).is_some() {
            return None;
        }
        let definition = self.workload.definition_resource.clone();
        let home = self.account.query.scope;
        let draft = if name.starts_with("arn:") {
            MISSING_LOG_GROUP.would_fail(definition, "The option awslogs-group is an ARN.").fix("Use the group's name.")
        } else if state.log_group(home, name).is_some() && !is_placeholder(region) {
            // A template may be meant for another region than the one that the check assumes.
            let verdict = if self.account.is_offline() { Verdict::Hint } else { Verdict::WouldFailOnAws };
            let cause = format!("Log group {name} is in {}, but awslogs-region is {region}.", home.region);
            MISSING_LOG_GROUP.found(verdict, definition, cause).fix("Set awslogs-region to the stack's region.")
        } else {
            let absence = self.absent(&MISSING_LOG_GROUP, "AWS::Logs::LogGroup", arn, name)?;
            absence.fix("Create the log group, or set awslogs-create-group and allow logs:CreateLogGroup.")
        };
        Some(draft.symptom("Tasks stop with \"ResourceNotFoundException: The specified log group does not exist\"."))
    }

    /// Whether `drydock dev` runs its own build in the place of the repository's image, which it never pushes.
    fn is_built_locally(&self, repository: &str) -> bool {
        let definition = &self.workload.definition;
        let service =
            if let Starter::Service(service, _) = self.workload.starter { Some(&*service.name) } else { None };
        let overrides = local::overrides_in(&self.account.query.state.local_projects(), definition, service);
        definition.container_definitions.iter().any(|container| {
            local::names_image(repository, container.image())
                && overrides.get(container.name()).is_some_and(|change| !change.image.is_empty())
        })
    }

    /// Whether the repository exists, but neither has the image nor would fetch it.
    fn lacks_image(&self, repository: &Repository<'_>) -> bool {
        image_refusal(self.account, repository).is_some_and(|refusal| refusal.is("ImageNotFoundException"))
            && !in_use::is_cache(self.account, repository)
    }

    /// Usually a hint, because a pipeline pushes the image after the stack has created its repository.
    fn image(&self, repository: &Repository<'_>) -> Option<Draft> {
        let Repository { name, arn, version, .. } = repository;
        let wants_tasks = !matches!(self.workload.starter, Starter::Service(service, _) if service.desired_count == 0);
        if !wants_tasks || self.account.is_incomplete(arn, Respect::Configuration) {
            return None;
        }
        let is_first = || first_deployment::has_empty_repository(self.account, self.workload, name);
        (self.lacks_image(repository) && (!self.is_built_locally(name) || is_first())).then(|| {
            let resource = self.account.resource("AWS::ECR::Repository", arn, name);
            let draft = if is_first() {
                MISSING_IMAGE
                    .would_fail(resource, "The repository is still empty when a new stack starts its service.")
                    .fix("Create the repository in an earlier stack, and push the image before you deploy this one.")
            } else {
                MISSING_IMAGE
                    .hint(resource, format!("Repository {name} has no image {version}."))
                    .fix("Push the image before tasks start, or correct the tag.")
            };
            draft.symptom(
                "Tasks stop with CannotPullContainerError, and a new stack waits for its service until it rolls back.",
            )
        })
    }
}
