//! The crate's entry point. Each call holds the ledger's lock, so concurrent calls can't create the same resource twice.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use drydock_account::{Catalog, Progress, Subject};
use drydock_client::client::{Client, Kind as Call};
use drydock_client::failure::Failure;
use drydock_kit::Scope;
use drydock_proto::control::StatusRequest;
use drydock_proto::ecs::TaskDefinition;
use serde_json::Value;
use tokio::sync::Mutex;

use crate::cluster::{Expected, Visit};
use crate::given::Given;
use crate::kind::{Kind, StandIn};
use crate::ledger::{self, Invention, Ledger};
use crate::need::Need;

/// The surroundings of one project in one cluster.
#[derive(Debug)]
pub struct Surroundings {
    client: Client,
    /// The cluster's account, and the region of calls that name none.
    home: Scope,
    path: PathBuf,
    given: Given,
    /// The account whose resources are used instead of stand-ins.
    saved: Option<Arc<Catalog>>,
    /// The ledger as it was last seen.
    ledger: Mutex<Ledger>,
}

impl Surroundings {
    /// `ledger` is a JSON file that remembers the inventions, so that later runs and other processes get the same ones. It is written
    /// after each change. `values` are the user's, by their sources.
    ///
    /// # Errors
    /// The cluster doesn't respond, or the file can't be read.
    pub async fn open(client: &Client, ledger: &Path, values: &BTreeMap<String, Value>) -> Result<Self, Failure> {
        let status = client.ask(Call::Read, StatusRequest {}).await?;
        let region = client.region().map_or(status.region, str::to_owned);
        Ok(Self {
            client: client.clone(),
            home: Scope { region, account: status.account_id },
            path: ledger.to_owned(),
            given: Given(values.clone()),
            saved: None,
            ledger: Mutex::new(Ledger::read(ledger)?),
        })
    }

    /// Takes resources from a saved account wherever it has them.
    #[must_use]
    pub fn with_account(self, saved: Option<Arc<Catalog>>) -> Self {
        Self { saved, ..self }
    }

    /// Rebuilds the saved resources that a lookup may be asking for. See [`Catalog::matching`].
    ///
    /// # Errors
    /// The cluster doesn't respond, or the ledger can't be written.
    pub async fn rebuild_matching(
        &self,
        region: &str,
        subject: Subject,
        criteria: &[Vec<String>],
    ) -> Result<(), Failure> {
        let Some(catalog) = self.saved_in(region) else { return Ok(()) };
        // A lookup may be narrowed to the VPC that an earlier one has found.
        let progress = self.rebuilt().await;
        let original = |patterns: &Vec<String>| patterns.iter().map(|pattern| progress.original(pattern)).collect();
        self.rebuild(catalog, catalog.matching(subject, &Vec::from_iter(criteria.iter().map(original)))).await
    }

    /// Rebuilds the saved resource that has this id or ARN, or the role that has this name. Returns the text that names the copy, or `None`
    /// if there is no copy.
    ///
    /// # Errors
    /// The cluster doesn't respond, or the ledger can't be written.
    pub async fn saved_copy(&self, region: &str, text: &str, kind: Option<Kind>) -> Result<Option<String>, Failure> {
        let Some(catalog) = self.saved_in(region) else { return Ok(None) };
        let role = kind.filter(|kind| *kind == Kind::Role).and_then(|_| catalog.named(Subject::Role, text).next());
        let Some(id) = role.or(catalog.subject_of(text).map(|_| text)) else { return Ok(None) };
        self.rebuild(catalog, vec![id]).await?;
        let progress = self.rebuilt().await;
        Ok(progress.ids().contains_key(id).then(|| progress.localized(text)))
    }

    /// What has been rebuilt from the saved account, as of the last call.
    pub async fn rebuilt(&self) -> Progress {
        self.ledger.lock().await.rebuilt.clone()
    }

    /// Like [`Self::rebuilt`], with the gaps that show only after the stacks have been deployed.
    ///
    /// # Errors
    /// The cluster doesn't respond, or the ledger can't be written.
    pub async fn conclude_rebuilding(&self) -> Result<Progress, Failure> {
        let Some(catalog) = &self.saved else { return Ok(Progress::default()) };
        self.visit(&catalog.account.region, async |visit| visit.doubt_peers(catalog).await).await?;
        Ok(self.rebuilt().await)
    }

    fn saved_in(&self, region: &str) -> Option<&Catalog> {
        let region = if region.is_empty() { &self.home.region } else { region };
        self.saved.as_deref().filter(|catalog| catalog.account.region == region)
    }

    async fn rebuild(&self, catalog: &Catalog, ids: Vec<&str>) -> Result<(), Failure> {
        for id in ids {
            self.visit(&catalog.account.region, async |visit| visit.rebuild(catalog, id).await).await?;
        }
        Ok(())
    }

    /// A value of the needed shape. The fields of objects are sources of their own (`SOURCE.FIELD`). The user's values win, and aren't
    /// inventions. Where the names ask for the id, ARN, name, host or URL of a [`Kind`] of resource, its stand-in is created.
    ///
    /// # Errors
    /// The cluster refuses a stand-in, or the ledger can't be written.
    pub async fn value(&self, region: &str, source: &str, need: &Need) -> Result<Value, Failure> {
        self.visit(region, async |visit| visit.value(source, need).await).await
    }

    /// Finds or creates the stand-in of a kind. `name` is the name, id or ARN by which the stack asks for it; a resource that already
    /// exists under it is no invention.
    ///
    /// `content` describes the value of a parameter or a secret. A secret without it gets no value yet. An existing stand-in gains
    /// missing keys, and the stack's own secret gets a value only if it has none.
    ///
    /// # Errors
    /// The cluster refuses the stand-in, or the ledger can't be written.
    pub async fn resource(
        &self,
        region: &str,
        source: &str,
        kind: Kind,
        name: Option<&str>,
        content: Option<&Need>,
    ) -> Result<StandIn, Failure> {
        self.visit(region, async |visit| visit.resource(source, kind, name, content).await).await
    }

    /// All stand-in subnets, one for each zone.
    ///
    /// # Errors
    /// The cluster doesn't respond, or the ledger can't be written.
    pub async fn subnets(&self, region: &str, source: &str) -> Result<Vec<StandIn>, Failure> {
        self.visit(region, async |visit| visit.all_subnets(source).await).await
    }

    /// Takes a whole text that may be the literal id or ARN, or with `kind` the name, of a resource outside the stack. If the cluster
    /// lacks the resource and would refuse it, a stand-in is created. Returns the text to use instead, if that differs.
    ///
    /// Other texts cost no call, and AWS's own resources are left alone. The caller must hold back the names of resources that the stack
    /// has yet to create.
    ///
    /// # Errors
    /// The cluster refuses the stand-in, or the ledger can't be written.
    pub async fn replacement(&self, region: &str, text: &str, kind: Option<Kind>) -> Result<Option<String>, Failure> {
        let Some((kind, own_region)) = crate::cluster::replaceable(text, kind) else { return Ok(None) };
        let region = own_region.unwrap_or(region);
        self.visit(region, async |visit| visit.replacement(text, kind).await).await
    }

    /// Creates what the tasks of a definition need in order to start, and the cluster lacks: secrets with their keys, parameters,
    /// environment files and log groups. Returns whether anything was created.
    ///
    /// # Errors
    /// The cluster doesn't respond, or the ledger can't be written.
    pub async fn supply_tasks(&self, region: &str, definition: &TaskDefinition) -> Result<bool, Failure> {
        self.visit(region, async |visit| visit.supply_tasks(definition).await).await
    }

    /// Takes the task definition that a service names. If the cluster lacks it, returns the ARN of the family's latest revision, or else of
    /// a stand-in.
    ///
    /// # Errors
    /// The cluster refuses the stand-in, or the ledger can't be written.
    pub async fn task_definition(
        &self,
        region: &str,
        asked: &str,
        expected: &Expected,
    ) -> Result<Option<String>, Failure> {
        self.visit(region, async |visit| visit.task_definition(asked, expected).await).await
    }

    /// Gives a cluster container instances, unless it has some or the region has an Auto Scaling group that may launch them.
    ///
    /// # Errors
    /// The cluster refuses the group, or the ledger can't be written.
    pub async fn supply_instances(&self, region: &str, cluster: &str) -> Result<(), Failure> {
        self.visit(region, async |visit| visit.supply_instances(cluster).await).await
    }

    /// The inventions of all runs, by their sources, except those that the user has set since.
    pub async fn inventions(&self) -> Vec<Invention> {
        let mut ledger = self.ledger.lock().await;
        // Another process may have added some. If the file can't be read, the next change reports that.
        if let Ok(newer) = Ledger::read(&self.path) {
            *ledger = newer;
        }
        ledger.inventions.values().filter(|invention| self.given.get(&invention.source).is_none()).cloned().collect()
    }

    /// The ledger is saved even if the step fails, because the step may have created something.
    async fn visit<T>(
        &self,
        region: &str,
        step: impl AsyncFnOnce(&mut Visit<'_>) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let mut ledger = self.ledger.lock().await;
        let _lock = ledger::lock(&self.path).await?;
        let region = if region.is_empty() { &self.home.region } else { region };
        let scope = Scope { region: region.to_owned(), ..self.home.clone() };
        let mut visit = Visit::new(&self.client, scope, &self.given, &self.path)?;
        let result = Box::pin(step(&mut visit)).await;
        *ledger = visit.finish()?;
        result
    }
}
