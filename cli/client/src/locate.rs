//! Finds the cluster and the region that a command is meant for, if its command line leaves one of them out. A command never leaves
//! a cluster or a region that the user has named, and one that deletes something goes nowhere that the user hasn't named.

use drydock_model::arn::{EcsArn, Resource};
use drydock_proto::control::{LocateRequest, LocateResponse, Location};

use super::ids;
use crate::client::Kind;
use crate::context::Context;
use crate::failure::Failure;
use crate::output::words::name_of;

/// Places that a hint lists; the others are counted.
const PLACES_SHOWN_MAX: usize = 5;
/// The variables by which AWS's clients choose a region, in the order in which they count.
const AWS_REGION_VARIABLES: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];

/// What a command is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Subject<'a> {
    /// A name or an ARN. `None`: the command is about a cluster.
    service: Option<&'a str>,
    /// A cluster that an argument names, instead of `--cluster`.
    cluster: Option<&'a str>,
    deletes: bool,
}

impl<'a> Subject<'a> {
    /// The cluster of `--cluster`.
    pub const CLUSTER: Self = Self { service: None, cluster: None, deletes: false };

    /// A service; the cluster of `--cluster` if none is named.
    #[must_use]
    pub fn service(name: impl Into<Option<&'a String>>) -> Self {
        Self { service: name.into().map(String::as_str), ..Self::CLUSTER }
    }

    /// The service of an argument such as `web=web:2`.
    #[must_use]
    pub fn assigned(text: &'a str) -> Self {
        Self { service: text.split('=').next(), ..Self::CLUSTER }
    }

    /// A service, unless the text can be a task's id or ARN.
    #[must_use]
    pub fn task_or_service(text: &'a str) -> Self {
        let is_task = !text.contains(":service/") && (ids::is_whole(text) || ids::is_prefix(text));
        Self { service: (!is_task).then_some(text), ..Self::CLUSTER }
    }

    /// The service of a deployment, which is named by its ARN, by SERVICE/ID or by its service.
    #[must_use]
    pub fn deployment(text: &'a str) -> Self {
        let service = if text.contains(':') { text } else { text.split('/').next().unwrap_or(text) };
        Self { service: Some(service), ..Self::CLUSTER }
    }

    /// A cluster that an argument names.
    #[must_use]
    pub const fn cluster(name: &'a str) -> Self {
        Self { cluster: Some(name), ..Self::CLUSTER }
    }

    /// The same for a command that deletes. Repeating such a command must not delete a namesake somewhere else.
    #[must_use]
    pub const fn deleted(self) -> Self {
        Self { deletes: true, ..self }
    }
}

/// What the user has said about a subject, by flags, environment or ARNs. A place must agree with all of it.
#[derive(Debug)]
struct Wanted {
    /// Empty for a cluster.
    service: String,
    clusters: Vec<String>,
    regions: Vec<String>,
    /// Where the command goes if it isn't sent elsewhere. Without a region, that is the controllers' own.
    cluster: String,
    region: Option<String>,
    deletes: bool,
    /// Decides between places that are otherwise equal.
    preferred_region: Option<String>,
}

#[derive(Debug)]
enum Decision<'a> {
    Stay,
    Go(&'a Location),
    /// The command will fail, and the subject is in these places.
    Tell(Vec<&'a Location>),
}

impl Wanted {
    fn of(context: &Context, subject: Subject<'_>) -> Self {
        let (cluster, region) = (subject.cluster.unwrap_or(&context.cluster), context.client.region());
        let mut wanted = Self {
            service: name_of(subject.service.unwrap_or_default()).to_owned(),
            clusters: Vec::new(),
            regions: region.iter().map(|region| (*region).to_owned()).collect(),
            cluster: name_of(cluster).to_owned(),
            region: region.map(str::to_owned),
            deletes: subject.deletes,
            preferred_region: AWS_REGION_VARIABLES.iter().find_map(|name| std::env::var(name).ok()),
        };
        if context.cluster_is_named || subject.cluster.is_some() {
            wanted.clusters.push(wanted.cluster.clone());
        }
        for text in subject.service.into_iter().chain([cluster]).filter(|text| text.contains(':')) {
            match text.parse::<EcsArn>() {
                Ok(EcsArn { scope, resource: Resource::Cluster(cluster) }) => wanted.name(scope.region, cluster),
                Ok(EcsArn {
                    scope,
                    resource: Resource::Service(cluster, name) | Resource::ServiceDeployment(cluster, name, _),
                }) => {
                    wanted.service = name;
                    wanted.name(scope.region, cluster);
                }
                // No cluster has this name, so the command stays and the controller says what is wrong.
                _ => wanted.clusters.push(text.to_owned()),
            }
        }
        wanted
    }

    fn name(&mut self, region: String, cluster: String) {
        self.regions.push(region);
        self.clusters.push(cluster);
    }

    fn decide<'a>(&self, found: &'a LocateResponse) -> Decision<'a> {
        // If no such service is left, the named cluster is still found: it gives the right refusal.
        let names_cluster = !self.clusters.is_empty() && self.clusters.iter().all(|name| *name == self.cluster);
        let is_gone = names_cluster && found.services.iter().all(|place| place.deleted);
        let places = if self.service.is_empty() || is_gone { &found.clusters } else { &found.services };
        let agrees = |place: &&Location| {
            self.clusters.iter().all(|name| *name == place.cluster)
                && self.regions.iter().all(|name| *name == place.region)
        };
        let region = self.region.as_ref().unwrap_or(&found.region);
        // A service that was just deleted counts: whoever waits for it to be INACTIVE doesn't mean another one.
        if places.iter().filter(agrees).any(|place| place.region == *region && place.cluster == self.cluster) {
            return Decision::Stay;
        }
        let live: Vec<&Location> = places.iter().filter(|place| !place.deleted).collect();
        let mut candidates: Vec<&Location> = live.iter().copied().filter(agrees).collect();
        let is_preferred = |place: &&Location| self.preferred_region.as_ref() == Some(&place.region);
        if candidates.iter().any(is_preferred) {
            candidates.retain(is_preferred);
        }
        let is_named =
            |place: &Location| !self.clusters.is_empty() && (!self.regions.is_empty() || place.region == found.region);
        match candidates[..] {
            [only] if !self.deletes || is_named(only) => Decision::Go(only),
            _ if live.is_empty() => Decision::Stay,
            _ => Decision::Tell(live),
        }
    }
}

/// Where a command runs.
#[derive(Debug)]
pub struct Located {
    /// With the cluster and the region of its subject.
    pub context: Context,
    /// Where the subject is, if the command can't go there.
    pub hint: Option<String>,
}

/// Finds a command's subject. It says on stderr when that changes the cluster or the region.
///
/// # Errors
/// No controller can answer.
pub async fn locate(context: Context, subject: Option<Subject<'_>>) -> Result<Located, Failure> {
    let wanted = subject.map(|subject| Wanted::of(&context, subject));
    // The cluster `default` is only looked for if somebody named it.
    let Some(wanted) = wanted.filter(|wanted| !wanted.service.is_empty() || !wanted.clusters.is_empty()) else {
        return Ok(Located { context, hint: None });
    };
    let found =
        ask(&context, LocateRequest { cluster: wanted.cluster.clone(), service: wanted.service.clone() }).await?;
    Ok(match wanted.decide(&found) {
        Decision::Stay => Located { context, hint: None },
        // A controller that lags behind may not know yet that the subject is in the usual place, too.
        Decision::Go(place) if context.client.is_stale() => Located { context, hint: Some(hint(&[place])) },
        Decision::Go(place) => {
            context.screen.note(&format!("note: using {} in {}", described(place), place.region));
            Located { context: context.at(place, &found.region)?, hint: None }
        }
        Decision::Tell(places) => Located { context, hint: Some(hint(&places)) },
    })
}

/// Locate.
///
/// # Errors
/// Those of the call.
pub async fn ask(context: &Context, request: LocateRequest) -> Result<LocateResponse, Failure> {
    context.client.ask(Kind::Read, request).await
}

fn described(place: &Location) -> String {
    match place.service.as_str() {
        "" => format!("cluster {}", place.cluster),
        service => format!("service {service} of cluster {}", place.cluster),
    }
}

fn hint(places: &[&Location]) -> String {
    let options = |place: &&Location| match place.service.as_str() {
        "" => format!("`--region {}`", place.region),
        _ => format!("`--cluster {} --region {}`", place.cluster, place.region),
    };
    let mut options: Vec<String> = places.iter().take(PLACES_SHOWN_MAX).map(options).collect();
    if places.len() > options.len() {
        options.push(format!("one of {} more that `drydock status` shows", places.len() - options.len()));
    }
    let what = match places.first() {
        Some(place) if !place.service.is_empty() => format!("service {}", place.service),
        place => place.map(|place| described(place)).unwrap_or_default(),
    };
    format!("{what} exists elsewhere; select it with {}", options.join(" or "))
}
