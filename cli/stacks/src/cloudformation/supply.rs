//! Gives a stack whatever it expects of its account, before it is deployed. Each kind of value can reveal the names of the next kind,
//! so the stack is surveyed until nothing is missing.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::templates::source::{Wanted, wrong};
use crate::templates::{SERVICE, layout, packaging};
use drydock_client::client::{Client, Kind as CallKind};
use drydock_client::failure::Failure;
use drydock_client::tables;
use drydock_cloudformation::{dry, to_json};
use drydock_kit::Scope;
use drydock_kit::resources::{entries, items, text};
use drydock_proto::control::StatusRequest;
use drydock_proto::ssm::GetParameterRequest;
use drydock_stand_ins::{Kind, Need, Shape, Surroundings};

use super::copy::{self, ROOT, Roots};
use super::needs::{self, Usage};
use super::survey::{self, Known, Survey, Usages};
use super::{artifacts, tasks};
use crate::Site;
use crate::site::plain;

/// Surveys of one stack. After that many, the cluster reports what is still missing.
const ROUNDS_MAX: usize = 20;
/// A shorter invented text, such as `dev` or a region, may be a part of any other text by chance.
const DISTINCT_BYTES_MIN: usize = 15;
/// The properties whose subnets must be in different zones.
const SUBNET_LISTS: [&str; 3] = ["Subnets", "SubnetIds", "VPCZoneIdentifier"];

/// The deployed copy of a stack.
pub(super) struct Supplied {
    pub(super) roots: Roots,
    pub(super) scope: Scope,
    pub(super) survey: Survey,
    /// The texts that were invented for the stack, or have replaced its own.
    pub(super) invented: BTreeSet<String>,
    /// The parameters whose values are guesses.
    pub(super) guessed: BTreeSet<String>,
}

impl Supplied {
    pub(super) fn is_invented(&self, value: &str) -> bool {
        let is_part = |invented: &String| invented.len() >= DISTINCT_BYTES_MIN && value.contains(invented);
        self.invented.contains(value) || self.invented.iter().any(is_part)
    }
}

pub(super) fn read_roots(wanted: &Wanted) -> Result<Roots, Failure> {
    let bodies = wanted.files.iter().map(|(key, body)| (key.as_str(), body)).chain([(ROOT, &wanted.body)]);
    let parse = |key: &str, body: &str| to_json(body).map_err(|why| wrong(Path::new(wanted.path_of(key)), why));
    bodies.map(|(key, body)| Ok((key.to_owned(), parse(key, body)?))).collect()
}

/// Puts the edited templates into the stack, and turns their local files into assets.
pub(super) fn write_roots(wanted: &mut Wanted, roots: &Roots) -> Result<(), Failure> {
    let before = read_roots(wanted)?;
    let bodies = wanted.files.iter_mut().map(|(key, body)| (key.as_str(), body)).chain([(ROOT, &mut wanted.body)]);
    for (key, body) in bodies.filter(|(key, _)| before[*key] != roots[*key]) {
        *body = layout::rewritten(body, &roots[key]);
    }
    packaging::package(wanted)
}

/// The value of a parameter that isn't secure, or the encrypted one of a secure parameter.
async fn stored_value(client: &Client, name: &str) -> Result<Option<String>, Failure> {
    let request = GetParameterRequest { name: Some(name.to_owned()), with_decryption: None };
    match client.ask(CallKind::Read, request).await {
        Err(Failure::Ecs { .. }) => Ok(None),
        response => Ok(response?.parameter.map(|parameter| parameter.value().to_owned())),
    }
}

struct Supplier<'a> {
    wanted: &'a mut Wanted,
    surroundings: Surroundings,
    copy: Supplied,
    known: Known,
    /// The imports that no stack exports.
    stand_in_imports: BTreeSet<String>,
    /// The sources and literals that have been dealt with.
    done: BTreeSet<String>,
    /// The new text of each literal that has one.
    replacements: BTreeMap<String, String>,
}

pub(super) async fn supply(wanted: &mut Wanted, site: &Site) -> Result<Supplied, Failure> {
    wanted.prefer_uploaded(false).await?;
    let client = wanted.context.client.clone();
    let status = client.ask(CallKind::Read, StatusRequest {}).await?;
    let scope = Scope { region: client.region().unwrap_or(&status.region).to_owned(), account: status.account_id };
    let exports = tables::all(&client, SERVICE, "ListExports", serde_json::json!({}), "Exports").await?;
    let exports = exports.iter().map(|export| (text(&export["Name"]), text(&export["Value"]))).collect();
    let roots = artifacts::complete_templates(wanted, site).await?;
    write_roots(wanted, &roots)?;
    let (survey, invented, guessed) = Default::default();
    let mut supplier = Supplier {
        copy: Supplied { roots: read_roots(wanted)?, scope, survey, invented, guessed },
        wanted,
        surroundings: site.surroundings().await?,
        known: Known { exports, ..Known::default() },
        stand_in_imports: BTreeSet::new(),
        done: BTreeSet::new(),
        replacements: BTreeMap::new(),
    };
    supplier.parameters(site).await?;
    for _ in 0..ROUNDS_MAX {
        if !Box::pin(supplier.round()).await? {
            break;
        }
    }
    supplier.check_mappings()?;
    supplier.fill_imports();
    supplier.spread_subnets().await?;
    let Supplier { wanted, surroundings, mut copy, .. } = supplier;
    tasks::supply_planned(&surroundings, &copy).await?;
    artifacts::complete_resources(wanted, &mut copy, site).await?;
    Ok(copy)
}

impl Supplier<'_> {
    async fn invent(&mut self, source: &str, need: &Need) -> Result<String, Failure> {
        let value = plain(&self.surroundings.value(&self.copy.scope.region, source, need).await?);
        if let Some(invention) = self.surroundings.inventions().await.iter().find(|one| one.source == source) {
            self.copy.invented.extend(value.split(',').filter(|item| !item.is_empty()).map(str::to_owned));
            self.copy.guessed.extend(
                source
                    .strip_prefix("parameter.")
                    .filter(|_| invention.is_guess && !invention.is_environment())
                    .map(str::to_owned),
            );
        }
        Ok(value)
    }

    /// The parameters without a value, and those that the user has set under `values`.
    async fn parameters(&mut self, site: &Site) -> Result<(), Failure> {
        let root = self.copy.roots[ROOT].clone();
        let open =
            copy::template_of(root.clone()).map(|template| dry::open_parameters(&template, &self.wanted.parameters));
        let usages = Usages::new(&self.copy.roots).of(ROOT);
        for (name, usage) in usages {
            let source = format!("parameter.{name}");
            let value = match site.account.values.get(&source) {
                _ if self.wanted.parameters.contains_key(&name) => continue,
                Some(value) => plain(value),
                None if !open.iter().flatten().any(|open| *open == name) => continue,
                None if needs::is_from_store(&root["Parameters"][&name]) => format!("/{}/{name}", self.wanted.name),
                None => self.invent(&source, &usage.need).await?,
            };
            if !site.account.values.contains_key(&source) {
                self.copy.roots.get_mut(ROOT).into_iter().for_each(|root| copy::relax(root, &name, &value));
            }
            self.wanted.parameters.insert(name, value);
        }
        Ok(())
    }

    /// Supplies the first kind of value that is missing. Returns whether anything has changed.
    async fn round(&mut self) -> Result<bool, Failure> {
        let Supplied { roots, scope, .. } = &self.copy;
        let survey = survey::survey(roots, &self.wanted.name, &self.wanted.parameters, scope, &self.known);
        let has_changed = self.relax(&survey)
            || self.stored(&survey, &survey.typed).await?
            || self.imports(&survey).await?
            || self.stored(&survey, &survey.stored).await?
            || self.secrets(&survey).await?
            || self.literals(&survey).await?;
        self.copy.survey = survey;
        Ok(has_changed)
    }

    fn relax(&mut self, survey: &Survey) -> bool {
        let before = self.copy.roots.clone();
        for instance in &survey.instances {
            for (name, value) in &instance.parameters {
                if self.copy.is_invented(value)
                    && let Some(root) = self.copy.roots.get_mut(&instance.key)
                {
                    copy::relax(root, name, value);
                }
            }
        }
        before != self.copy.roots
    }

    async fn imports(&mut self, survey: &Survey) -> Result<bool, Failure> {
        for (name, usage) in &survey.imports {
            let value = self.invent(&format!("import.{name}"), &usage.text_need(name)).await?;
            self.known.exports.insert(name.clone(), value);
            self.stand_in_imports.insert(name.clone());
        }
        Ok(!survey.imports.is_empty())
    }

    async fn stored(&mut self, survey: &Survey, all: &BTreeMap<String, Usage>) -> Result<bool, Failure> {
        let (client, count) = (self.wanted.context.client.clone(), self.known.stored.len());
        for (reference, usage) in all {
            if self.known.stored.contains_key(reference) {
                continue;
            }
            let versioned = reference.rsplit_once(':').filter(|(_, version)| version.parse::<u32>().is_ok());
            let name = versioned.map_or(reference.as_str(), |(name, _)| name);
            if survey.creates("ssm", name) {
                self.known.stored.insert(reference.clone(), survey::own());
                continue;
            }
            let (source, need) = (format!("ssm.{name}"), usage.text_need(name));
            let region = &self.copy.scope.region;
            let stand_in =
                self.surroundings.resource(region, &source, Kind::Parameter, Some(name), Some(&need)).await?;
            let value = stored_value(&client, &stand_in.name).await?.unwrap_or_default();
            if stored_value(&client, reference).await?.is_none() {
                self.rename_stored(reference, name, &stand_in.name);
            }
            if self.surroundings.inventions().await.iter().any(|invention| invention.source == source) {
                self.copy.invented.extend(value.split(',').filter(|item| !item.is_empty()).map(str::to_owned));
            }
            self.known.stored.insert(reference.clone(), value);
        }
        Ok(self.known.stored.len() > count)
    }

    /// A stand-in has only one version, and can't have a name that AWS reserves.
    fn rename_stored(&mut self, reference: &str, name: &str, new: &str) {
        let ending = format!("{}}}}}", &reference[name.len()..]);
        copy::edit_texts(&mut self.copy.roots, &|text| {
            if text.contains("{{resolve:ssm") {
                *text = text.replace(&ending, "}}");
            }
        });
        if name != new {
            copy::replace(&mut self.copy.roots, &mut self.wanted.parameters, name, new);
        }
    }

    async fn secrets(&mut self, survey: &Survey) -> Result<bool, Failure> {
        let mut has_changed = false;
        for (id, keys) in &survey.secrets {
            let name = id.rsplit(":secret:").next().unwrap_or(id);
            let fields = keys.iter().filter(|(key, _)| !key.is_empty());
            let fields: BTreeMap<String, Need> =
                fields.map(|(key, usage)| (key.clone(), usage.text_need(key))).collect();
            let need = match keys.get("") {
                Some(usage) if fields.is_empty() => usage.text_need(name),
                _ => Need {
                    names: vec![name.to_owned()],
                    shape: Shape::Json(Box::new(Need { names: Vec::new(), shape: Shape::Object(fields) })),
                },
            };
            if !self.done.insert(format!("{id} {need:?}")) {
                continue;
            }
            let (region, source) = (&self.copy.scope.region, format!("secret.{name}"));
            let stand_in = self.surroundings.resource(region, &source, Kind::Secret, Some(id), Some(&need)).await?;
            if *id != stand_in.name && !stand_in.arn.starts_with(id) && !self.copy.invented.contains(&stand_in.arn) {
                has_changed |= self.replace(id, stand_in.arn);
            }
        }
        Ok(has_changed)
    }

    async fn literals(&mut self, survey: &Survey) -> Result<bool, Failure> {
        let mut has_changed = false;
        let before = self.copy.roots.clone();
        // One secret's name may be the start of another one's, so the longer ARN comes first.
        for (literal, kind) in survey.literals.iter().rev() {
            if self.done.insert(literal.clone())
                && let Some(new) = self.surroundings.replacement(&self.copy.scope.region, literal, *kind).await?
            {
                has_changed |= self.replace(literal, new.clone());
                self.replacements.insert(literal.clone(), new);
            }
        }
        // A secret's ARN that has survived its replacement is put together by a function.
        for (old, new) in self.replacements.iter().filter(|_| !has_changed) {
            let is_secret = matches!(Kind::of_literal(old), Some(Kind::Secret | Kind::Parameter));
            if is_secret && survey.literals.contains_key(old) {
                copy::relocate(&mut self.copy.roots, &self.copy.scope, old, new);
            }
        }
        Ok(has_changed || before != self.copy.roots)
    }

    fn replace(&mut self, old: &str, new: String) -> bool {
        copy::replace(&mut self.copy.roots, &mut self.wanted.parameters, old, &new);
        let imports = self.known.exports.iter_mut().filter(|(name, _)| self.stand_in_imports.contains(*name));
        imports.for_each(|(_, value)| *value = copy::replaced(value, old, &new));
        let is_different = old != new;
        self.copy.invented.insert(new);
        is_different
    }

    fn check_mappings(&self) -> Result<(), Failure> {
        let keys: BTreeSet<&String> = self
            .copy
            .survey
            .instances
            .iter()
            .filter(|instance| instance.lacks_scope)
            .map(|instance| &instance.key)
            .collect();
        let lines: Vec<String> = keys
            .into_iter()
            .flat_map(|key| {
                let sentences = survey::missing_keys(&self.copy.roots[key], &self.copy.scope);
                sentences.into_iter().map(move |sentence| format!("{}: {sentence}", self.wanted.path_of(key)))
            })
            .collect();
        if lines.is_empty() { Ok(()) } else { Err(Failure::Usage(lines.join("\n"))) }
    }

    fn fill_imports(&mut self) {
        for (key, root) in &mut self.copy.roots {
            let all = self.copy.survey.import_names.iter().filter(|((own, _), _)| own == key);
            let missing = all.filter(|(_, names)| !names.is_disjoint(&self.stand_in_imports));
            let value = |name: &String| Some((name.clone(), self.known.exports.get(name)?.clone()));
            let values = missing
                .filter_map(|((_, number), names)| Some((*number, names.iter().map(value).collect::<Option<_>>()?)));
            copy::fill_imports(root, &values.collect());
        }
    }

    /// A template may name more subnets than the cluster has zones, and a load balancer refuses two in one zone.
    async fn spread_subnets(&mut self) -> Result<(), Failure> {
        let mut lists = Vec::new();
        for (instance, resource) in self.copy.survey.resources() {
            copy::each(&resource.properties, &mut |value| {
                for (property, list) in entries(value).filter(|(name, _)| SUBNET_LISTS.contains(&name.as_str())) {
                    let ids: BTreeSet<String> = items(list).iter().map(text).collect();
                    if ids.len() < items(list).len() && ids.is_subset(&self.copy.invented) {
                        lists.push((
                            instance.key.clone(),
                            resource.origin.clone(),
                            property.clone(),
                            items(list).len(),
                        ));
                    }
                }
            });
        }
        for (key, id, property, length) in lists {
            let subnets = self.surroundings.subnets(&self.copy.scope.region, &format!("{id}.{property}")).await?;
            let subnets: Vec<String> = subnets.into_iter().take(length).map(|subnet| subnet.id).collect();
            if let Some(resource) = self.copy.roots.get_mut(&key).and_then(|root| root["Resources"].get_mut(&id)) {
                copy::set_subnets(resource, &property, &subnets);
            }
        }
        Ok(())
    }
}
