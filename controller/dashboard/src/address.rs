//! The address of a page: its screen and all its filters. Read from URLs and written into links here, and nowhere else.

use drydock_model::arn::is_region_name;
use drydock_model::requests::clusters::DEFAULT_CLUSTER;
use drydock_state::query::component::{Category, Component};

use crate::limits::{MINUTES_MAX, VALUE_BYTES_MAX};
use crate::page::Refusal;

/// A kind of page.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Screen {
    /// Whether all is well.
    #[default]
    Now,
    /// One service.
    Service,
    /// One task.
    Task,
    /// The logs of a service.
    Logs,
    /// The logs of all services and functions.
    Search,
    /// The events of all services.
    Events,
    /// The machines.
    Fleet,
    /// The builds of `drydock dev`.
    Builds,
    /// The recent traces, or one of them.
    Traces,
    /// The mail that SES holds, or one message.
    Mail,
    /// The resources of one category, such as queues.
    Resources(Category),
}

impl Screen {
    /// All of them.
    pub const ALL: [Self; 19] = [
        Self::Now,
        Self::Service,
        Self::Task,
        Self::Logs,
        Self::Search,
        Self::Events,
        Self::Fleet,
        Self::Resources(Category::LoadBalancer),
        Self::Resources(Category::Database),
        Self::Resources(Category::Queue),
        Self::Resources(Category::Function),
        Self::Resources(Category::Workflow),
        Self::Resources(Category::Schedule),
        Self::Resources(Category::Stack),
        Self::Resources(Category::Gateway),
        Self::Resources(Category::Infrastructure),
        Self::Builds,
        Self::Traces,
        Self::Mail,
    ];

    /// Its path: but for the first, one that no AWS service has.
    #[must_use]
    pub const fn path(self) -> &'static str {
        match self {
            Self::Now => "/",
            Self::Service => "/_drydock/service",
            Self::Task => "/_drydock/task",
            Self::Logs => "/_drydock/logs",
            Self::Search => "/_drydock/search",
            Self::Events => "/_drydock/events",
            Self::Fleet => "/_drydock/fleet",
            Self::Builds => "/_drydock/builds",
            Self::Traces => "/_drydock/traces",
            Self::Mail => "/_drydock/mail",
            Self::Resources(Category::LoadBalancer) => "/_drydock/load-balancers",
            Self::Resources(Category::Database) => "/_drydock/databases",
            Self::Resources(Category::Queue) => "/_drydock/queues",
            Self::Resources(Category::Function) => "/_drydock/functions",
            Self::Resources(Category::Workflow) => "/_drydock/workflows",
            Self::Resources(Category::Schedule) => "/_drydock/schedules",
            Self::Resources(Category::Stack) => "/_drydock/stacks",
            Self::Resources(Category::Gateway) => "/_drydock/gateways",
            Self::Resources(Category::Infrastructure) => "/_drydock/infrastructure",
        }
    }

    /// The screen at a path.
    #[must_use]
    pub fn at(path: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|screen| screen.path() == path)
    }
}

/// A page. What is empty isn't filtered by.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Address {
    /// Which kind.
    pub screen: Screen,
    /// Empty: that of the controllers for one service or task, else all regions.
    pub region: String,
    /// A cluster's name. Empty: `default` for one service or task, else all clusters.
    pub cluster: String,
    /// A service's name.
    pub service: String,
    /// A function's name.
    pub function: String,
    /// A part of the names of the services and functions whose logs are searched.
    pub name: String,
    /// The number of a service's deployment or task set.
    pub deployment: Option<u64>,
    /// A task's id.
    pub task: String,
    /// A trace's id, in X-Ray's form or in OpenTelemetry's.
    pub trace: String,
    /// The id of a held message.
    pub mail: String,
    /// A container's name.
    pub container: String,
    /// `family:revision`.
    pub revision: String,
    /// An Availability Zone.
    pub zone: String,
    /// What a log line, an event or a service's name must contain.
    pub text: String,
    /// How far events or charts go back.
    pub minutes: Option<u64>,
}

impl Address {
    /// Reads the query of a URL.
    ///
    /// # Errors
    /// A value is too long or isn't one line, `region` can't be one, or `minutes` or `deployment` is no number within its bounds.
    pub fn parse(screen: Screen, query: &str) -> Result<Self, Refusal> {
        let mut address = Self::of(screen);
        for (name, value) in fields(query.as_bytes())? {
            match name.as_str() {
                "region" if !value.is_empty() && !is_region_name(&value) => {
                    return Err(Refusal::bad("region must be a region's name, such as eu-west-1.".to_owned()));
                }
                "region" => address.region = value,
                "cluster" => address.cluster = value,
                "service" => address.service = value,
                "function" => address.function = value,
                "name" => address.name = value.trim().to_owned(),
                "deployment" if !value.is_empty() => {
                    let wrong = |_| Refusal::bad("deployment must be a number.".to_owned());
                    address.deployment = Some(value.parse().map_err(wrong)?);
                }
                "task" => address.task = value,
                "trace" => address.trace = value.trim().to_owned(),
                "mail" => address.mail = value,
                "container" => address.container = value,
                "revision" => address.revision = value,
                "zone" => address.zone = value,
                "text" => address.text = value,
                "minutes" if !value.is_empty() => {
                    let minutes = value.parse::<u64>().ok().filter(|minutes| (1..=MINUTES_MAX).contains(minutes));
                    let wrong = || Refusal::bad(format!("minutes must be a number from 1 to {MINUTES_MAX}."));
                    address.minutes = Some(minutes.ok_or_else(wrong)?);
                }
                // Chats and mail programs add their own.
                _ => {}
            }
        }
        Ok(address)
    }

    /// A screen without filters.
    #[must_use]
    pub fn of(screen: Screen) -> Self {
        Self { screen, ..Self::default() }
    }

    /// A screen about a service.
    pub(crate) fn of_service(screen: Screen, cluster: &str, service: &str) -> Self {
        Self { cluster: said(cluster), service: service.to_owned(), ..Self::of(screen) }
    }

    pub(crate) fn of_component(component: &Component) -> Self {
        Self {
            region: component.region.clone(),
            text: component.name.clone(),
            ..Self::of(Screen::Resources(component.category))
        }
    }

    /// The page of the task with this ARN.
    pub(crate) fn of_task(arn: &str) -> Self {
        let task = drydock_explain::short::name_of(arn).to_owned();
        Self { cluster: said(cluster_in(arn)), task, ..Self::of(Screen::Task) }
    }

    /// The cluster of its one service or task.
    pub(crate) fn one_cluster(&self) -> &str {
        if self.cluster.is_empty() { DEFAULT_CLUSTER } else { &self.cluster }
    }

    /// Its path and query, in ASCII.
    #[must_use]
    pub fn href(&self) -> String {
        let minutes = self.minutes.map(|minutes| minutes.to_string()).unwrap_or_default();
        let deployment = self.deployment.map(|number| number.to_string()).unwrap_or_default();
        let pairs = [
            ("region", &self.region),
            ("cluster", &self.cluster),
            ("service", &self.service),
            ("function", &self.function),
            ("name", &self.name),
            ("deployment", &deployment),
            ("task", &self.task),
            ("trace", &self.trace),
            ("mail", &self.mail),
            ("container", &self.container),
            ("revision", &self.revision),
            ("zone", &self.zone),
            ("text", &self.text),
            ("minutes", &minutes),
        ];
        let said = pairs.into_iter().filter(|(_, value)| !value.is_empty());
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(said).finish();
        format!("{}{}{query}", self.screen.path(), if query.is_empty() { "" } else { "?" })
    }
}

/// Keeps the links, forms and commands of a page in its region, so that no screen has to think of it. Quotes and angle brackets in
/// what users wrote are escaped: only our own markup is found.
pub(crate) fn within_region(html: &str, region: &str) -> String {
    if !is_region_name(region) {
        return html.to_owned();
    }
    let field = format!(r#"role="search"><input type="hidden" name="region" value="{region}">"#);
    let command = format!(r#"class="typed">drydock --region={region} "#);
    let mut html = html.replace(r#"role="search">"#, &field).replace(r#"class="typed">drydock "#, &command);
    for attribute in [r#" href="/"#, r#" action="/"#] {
        let within = |(at, rest): (usize, &str)| match rest.split_once('"') {
            Some((link, after)) if at > 0 && !link.contains("?region=") => {
                let (path, query) =
                    link.split_once('?').map_or((link, String::new()), |(path, query)| (path, format!("&amp;{query}")));
                format!("{path}?region={region}{query}\"{after}")
            }
            _ => rest.to_owned(),
        };
        html = html.split(attribute).enumerate().map(within).collect::<Vec<_>>().join(attribute);
    }
    html
}

fn said(cluster: &str) -> String {
    if cluster == DEFAULT_CLUSTER { String::new() } else { cluster.to_owned() }
}

/// The cluster in the ARN of a task or a service.
pub(crate) fn cluster_in(arn: &str) -> &str {
    arn.split('/').nth(1).unwrap_or(DEFAULT_CLUSTER)
}

/// The region in an ARN; empty if it has none.
pub(crate) fn region_in(arn: &str) -> &str {
    arn.strip_prefix("arn:").and_then(|rest| rest.split(':').nth(2)).unwrap_or_default()
}

/// Names and values of a query or a form.
pub(crate) fn fields(encoded: &[u8]) -> Result<Vec<(String, String)>, Refusal> {
    let checked = |(name, value): (String, String)| {
        // Values are repeated in commands that people paste into a terminal.
        if value.len() > VALUE_BYTES_MAX || value.contains(char::is_control) {
            return Err(Refusal::bad(format!("A value must be one line of at most {VALUE_BYTES_MAX} bytes.")));
        }
        Ok((name, value))
    };
    form_urlencoded::parse(encoded).into_owned().map(checked).collect()
}
