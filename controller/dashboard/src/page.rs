//! A page as a whole: the frame around a screen, and the files that it loads.

use drydock_explain::short::sentence;
use drydock_proto::agent::Usages;
use drydock_proto::control::{ListenerPlace, LocalActivities, StatusResponse};
use drydock_state::query::component::Category;
use maud::{DOCTYPE, Html, html};

use crate::address::{Address, Screen, within_region};
use crate::logs::{Logs, Wish};
use crate::screens::{builds, events, fleet, logs, mail, now, resources, search, service, task, traces};

/// Nothing but our own files runs or is loaded, nothing inline, and nobody puts the page and its buttons into a frame.
pub const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; frame-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

const STYLE: &str = "/_drydock/dashboard.css";
const SCRIPT: &str = "/_drydock/dashboard.js";
const ICON: &str = "/_drydock/icon.svg";

/// Path, type and text of each file that pages load.
pub const ASSETS: [(&str, &str, &str); 3] = [
    (STYLE, "text/css; charset=utf-8", include_str!("../assets/dashboard.css")),
    (SCRIPT, "text/javascript; charset=utf-8", include_str!("../assets/dashboard.js")),
    (ICON, "image/svg+xml", include_str!("../assets/icon.svg")),
];

/// What the keys do. The script finds most of them by `data-key`.
const KEYS: [(&str, &str); 11] = [
    ("n g z 0 1 e f i", "Overview, Logs, Traces, Builds, Mail, Events, Fleet, Infrastructure"),
    ("a y t q u w h m", "Load balancers, Gateways, Databases, Queues, Functions, Workflows, Schedules, Stacks"),
    ("s l v", "the service, its logs, its timeline"),
    ("/", "the filter"),
    ("+ r d b x", "scale, rehearse, redeploy, roll back, stop; Enter confirms"),
    ("o", "open the load balancer's address"),
    ("j k", "the next and the previous link of the page; Enter opens it"),
    ("c", "show the page's commands; Enter copies the first"),
    ("p", "pause or resume updates"),
    ("?", "these keys"),
    ("Esc", "close, or leave a field"),
];

/// Why there is no such page, or a button did nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// Of HTTP.
    pub status: u16,
    /// For people.
    pub why: String,
}

impl Refusal {
    pub(crate) const fn bad(why: String) -> Self {
        Self { status: 400, why }
    }

    pub(crate) const fn missing(why: String) -> Self {
        Self { status: 404, why }
    }
}

/// What a screen shows of the state.
#[derive(Debug, Clone)]
#[allow(missing_docs, reason = "as the screens")]
pub enum View {
    Now(Box<now::Now>),
    Service(Box<service::Service>),
    Task(Box<task::Task>),
    Logs(Box<logs::Stream>),
    Search(Box<search::Search>),
    Events(Box<events::Events>),
    Fleet(Box<fleet::Fleet>),
    Resources(Box<resources::Resources>),
    Builds,
    Traces(Vec<traces::Brief>),
    Trace(Box<traces::Trace>),
    Mailbox(Vec<mail::Brief>),
    Mail(Box<mail::Message>),
}

impl View {
    /// The logs that it shows.
    #[must_use]
    pub fn wishes(&self, address: &Address) -> Vec<Wish> {
        match self {
            Self::Now(view) => view.wishes(),
            Self::Service(view) => crate::trouble::log(&view.explained).into_iter().collect(),
            Self::Task(view) => view.wish(address).into_iter().collect(),
            Self::Logs(view) => view.sources(address).into_iter().map(|(_, wish)| wish).collect(),
            Self::Search(view) => view.sources(address).into_iter().map(|(_, wish)| wish).collect(),
            Self::Trace(view) => view.sources().into_iter().map(|(_, wish)| wish).collect(),
            Self::Events(_)
            | Self::Fleet(_)
            | Self::Resources(_)
            | Self::Builds
            | Self::Traces(_)
            | Self::Mailbox(_)
            | Self::Mail(_) => Vec::new(),
        }
    }

    /// Whether it shows [`Beside::status`].
    #[must_use]
    pub const fn shows_controllers(&self) -> bool {
        matches!(self, Self::Now(_))
    }

    /// The machines of which it shows [`Beside::usages`], by id.
    #[must_use]
    pub fn machines(&self) -> Vec<String> {
        let Self::Fleet(view) = self else { return Vec::new() };
        view.zones.iter().flat_map(|zone| &zone.machines).map(|machine| machine.id.clone()).collect()
    }

    /// Whether it shows [`Beside::places`] or [`Beside::machines_without_edge`].
    #[must_use]
    pub fn shows_edges(&self) -> bool {
        self.shows_controllers()
            || matches!(self, Self::Resources(view) if [Category::LoadBalancer, Category::Function, Category::Gateway].contains(&view.category))
            || matches!(self, Self::Service(view) if !view.routes.is_empty())
    }
}

/// What a page shows that isn't in the state.
#[derive(Debug, Default)]
pub struct Beside {
    /// The controller that serves the page knows of no leader.
    pub is_leaderless: bool,
    /// The controllers.
    pub status: StatusResponse,
    /// Where listeners answer.
    pub places: Vec<ListenerPlace>,
    /// Machines that have targets of load balancers but no edge.
    pub machines_without_edge: Vec<String>,
    /// What the containers of machines use.
    pub usages: Usages,
    /// The regions that have clusters, that of the controllers first.
    pub regions: Vec<String>,
    /// What was read of logs.
    pub logs: Logs,
    /// What `drydock dev` has reported, and what is held.
    pub local: LocalActivities,
    /// The number of messages that SES holds.
    pub held_mail: usize,
    /// The screens that would show nothing.
    pub empty_screens: Vec<Screen>,
}

/// A page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    /// Of HTTP.
    pub status: u16,
    title: String,
    /// All of it that can change while it is open: one element.
    pub changing: String,
}

/// The tabs of a page that hasn't read the state.
fn is_never_empty(screen: Screen) -> bool {
    matches!(screen, Screen::Now | Screen::Search | Screen::Events)
}

/// The login form is sent to this path.
pub const LOGIN_PATH: &str = "/_drydock/login";

impl Page {
    /// Renders a view.
    #[must_use]
    pub fn of(address: &Address, view: &View, beside: &Beside) -> Self {
        let (title, main) = match view {
            View::Now(view) => view.render(address, beside),
            View::Service(view) => view.render(address, beside),
            View::Task(view) => view.render(address, beside),
            View::Logs(view) => view.render(address, beside),
            View::Search(view) => view.render(address, beside),
            View::Resources(view) => view.render(address, beside),
            View::Events(view) => view.render(address),
            View::Builds => builds::render(&beside.local),
            View::Traces(briefs) => traces::list(briefs, address),
            View::Trace(view) => view.render(beside),
            View::Mailbox(briefs) => mail::list(briefs, address),
            View::Mail(message) => message.render(),
            View::Fleet(view) => view.render(address, &beside.usages),
        };
        let main = html! {
            // The first page lists this among its problems.
            @if beside.is_leaderless && address.screen != Screen::Now {
                p #leaderless .notice role="alert" { (now::LEADERLESS) "." }
            }
            (main)
        };
        let has_content = |screen| match screen {
            Screen::Builds => builds::has_builds(&beside.local),
            Screen::Mail => beside.held_mail > 0,
            _ => !beside.empty_screens.contains(&screen),
        };
        Self::framed(200, title, address, main, &has_content)
    }

    /// Says why there is no such page; or why a button of it did nothing, with the way back.
    #[must_use]
    pub fn refused(address: &Address, refusal: &Refusal, of_button: bool) -> Self {
        let title = match refusal.status {
            _ if of_button => "That didn't work",
            404 => "Not found",
            _ => "This page can't be shown",
        };
        let main = html! {
            h1 { (title) }
            p .lead { (sentence(&refusal.why)) }
            @if of_button { p { a href=(address.href()) { "Back to the page" } } }
        };
        Self::framed(refusal.status, title.to_owned(), address, main, &is_never_empty)
    }

    /// The form that takes a user's access key.
    #[must_use]
    pub fn login(address: &Address, has_failed: bool) -> Self {
        let main = html! {
            h1 { "Log in" }
            p .lead { "Use the access key that " code { "drydock user create" } " printed for you." }
            @if has_failed { p .notice role="alert" { "This access key isn't valid." } }
            form .filter method="post" action=(LOGIN_PATH) {
                input type="hidden" name="next" value=(address.href());
                label { "Access key ID" input name="id" autocomplete="username" required autofocus; }
                label { "Secret access key" input name="secret" type="password" autocomplete="current-password" required; }
                button { "Log in" }
            }
        };
        Self::framed(401, "Log in".to_owned(), address, main, &is_never_empty)
    }

    fn framed(status: u16, title: String, address: &Address, main: Html, has_content: &dyn Fn(Screen) -> bool) -> Self {
        let title = title + " · Drydock";
        let screens = [
            (Screen::Now, "Overview", "n"),
            (Screen::Search, "Logs", "g"),
            (Screen::Traces, "Traces", "z"),
            (Screen::Builds, "Builds", "0"),
            (Screen::Mail, "Mail", "1"),
            (Screen::Resources(Category::LoadBalancer), "Load balancers", "a"),
            (Screen::Resources(Category::Gateway), "Gateways", "y"),
            (Screen::Resources(Category::Database), "Databases", "t"),
            (Screen::Resources(Category::Queue), "Queues", "q"),
            (Screen::Resources(Category::Function), "Functions", "u"),
            (Screen::Resources(Category::Workflow), "Workflows", "w"),
            (Screen::Resources(Category::Schedule), "Schedules", "h"),
            (Screen::Resources(Category::Stack), "Stacks", "m"),
            (Screen::Events, "Events", "e"),
            (Screen::Fleet, "Fleet", "f"),
            (Screen::Resources(Category::Infrastructure), "Infrastructure", "i"),
        ];
        let changing = html! {
            div #page data-title=(title) {
                nav aria-label="Pages" {
                    b { "Drydock" }
                    @for (screen, name, key) in screens.into_iter().filter(|(screen, ..)| *screen == address.screen || has_content(*screen)) {
                        a href=(screen.path()) data-key=(key) aria-current=[(screen == address.screen).then_some("page")] { (name) }
                    }
                }
                main { (Html::from_already_escaped(within_region(&main.into_string(), &address.region))) }
            }
        };
        Self { status, title, changing: changing.into_string() }
    }

    /// The whole document. One that `is_live` asks for its changes.
    #[must_use]
    pub fn document(&self, is_live: bool) -> String {
        let document = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    meta name="color-scheme" content="light dark";
                    title { (self.title) }
                    link rel="icon" href=(ICON);
                    link rel="stylesheet" href=(STYLE);
                    script defer src=(SCRIPT) {}
                }
                body data-live[is_live] {
                    p #connection .notice role="status" {}
                    (Html::from_already_escaped(self.changing.clone()))
                    footer {
                        details #keys {
                            summary { "Keyboard shortcuts" }
                            dl { @for (keys, what) in KEYS {
                                dt { @for key in keys.split(' ') { kbd { (key) } " " } }
                                dd { (what) }
                            } }
                        }
                        p { "Times are UTC." noscript { " Without JavaScript, reload the page to update it." } }
                    }
                }
            }
        };
        document.into_string()
    }
}
