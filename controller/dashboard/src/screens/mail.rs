//! The mail that SES holds. A message's HTML is a document of its own, in a frame whose policy lets it neither run nor load anything.

use drydock_state::Millis;
use drydock_state::query::timestamp;
use maud::{Html, html};

use crate::address::{Address, Screen};
use crate::limits::MAIL_MAX;
use crate::parts::{fact, printable, time_of_day};

/// The path of a message's HTML.
pub const BODY_PATH: &str = "/_drydock/mail/html";
/// The policy of that HTML. Its own styles and embedded images work, and a click opens a link in a new tab.
pub const BODY_POLICY: &str = "sandbox allow-popups allow-popups-to-escape-sandbox; default-src 'none'; \
    style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'self'";
/// No policy keeps these elements from opening connections in advance, or from changing the document's settings.
const DISARMED: [&str; 7] = ["link", "meta", "base", "iframe", "frame", "object", "embed"];

/// The headers of a message.
#[derive(Debug, Clone, Default)]
#[allow(missing_docs, reason = "the fields are those of any mail")]
pub struct Brief {
    pub id: String,
    pub region: String,
    pub sent_at: Millis,
    pub from: String,
    pub to: Vec<String>,
    pub cc: Vec<String>,
    pub bcc: Vec<String>,
    pub reply_to: Vec<String>,
    pub subject: String,
}

/// A whole message.
#[derive(Debug, Clone, Default)]
#[allow(missing_docs, reason = "the fields are those of any mail")]
pub struct Message {
    pub brief: Brief,
    pub text: Option<String>,
    pub html: Option<String>,
    pub template: Option<String>,
    pub template_data: Option<String>,
    /// The name and the size of each file.
    pub attachments: Vec<(String, usize)>,
    /// A part has lost its end.
    pub is_cut: bool,
}

impl Brief {
    fn recipients(&self) -> impl Iterator<Item = &String> {
        self.to.iter().chain(&self.cc).chain(&self.bcc)
    }

    pub(crate) fn mentions(&self, text: &str) -> bool {
        let text = text.to_lowercase();
        self.recipients().chain([&self.from, &self.subject]).any(|field| field.to_lowercase().contains(&text))
    }

    fn title(&self) -> String {
        if self.subject.trim().is_empty() { "No subject".to_owned() } else { printable(&self.subject) }
    }

    fn address(&self) -> Address {
        Address { mail: self.id.clone(), ..Address::of(Screen::Mail) }
    }
}

pub(crate) fn list(briefs: &[Brief], address: &Address) -> (String, Html) {
    let main = html! {
        h1 { "Mail" }
        p .lead { "SES sends nothing from here. These are the latest messages that it has been given." }
        form .filter action=(Screen::Mail.path()) role="search" {
            label { "Address or subject" input name="text" type="search" value=(address.text) data-key="/"; }
            button { "Filter" }
        }
        @if briefs.is_empty() {
            p .empty { "There is no such mail." }
        } @else {
            table {
                thead { tr { th { "Time" } th { "Subject" } th { "To" } th { "From" } } }
                tbody { @for brief in briefs {
                    tr id={ "mail-" (brief.id) } {
                        td { (time_of_day(&timestamp(brief.sent_at))) }
                        td { a href=(brief.address().href()) { (brief.title()) } }
                        td { (printable(&brief.recipients().cloned().collect::<Vec<_>>().join(", "))) }
                        td { (printable(&brief.from)) }
                    }
                } }
            }
            @if briefs.len() == MAIL_MAX { p .soft { "The filter finds older messages." } }
        }
    };
    ("Mail".to_owned(), main)
}

impl Message {
    pub(crate) fn render(&self) -> (String, Html) {
        let brief = &self.brief;
        let files: Vec<String> =
            self.attachments.iter().map(|(name, bytes)| format!("{name} ({bytes} bytes)")).collect();
        let facts = [
            ("From", brief.from.clone()),
            ("To", brief.to.join(", ")),
            ("Cc", brief.cc.join(", ")),
            ("Bcc", brief.bcc.join(", ")),
            ("Reply to", brief.reply_to.join(", ")),
            ("Sent", format!("{} in {}", timestamp(brief.sent_at), brief.region)),
            ("Template", self.template.clone().unwrap_or_default()),
            ("Template data", self.template_data.clone().unwrap_or_default()),
            ("Attachments", files.join(", ")),
        ];
        let body = brief.address().href().replacen(Screen::Mail.path(), BODY_PATH, 1);
        let main = html! {
            h1 { (brief.title()) }
            dl .facts { @for (label, value) in facts.iter().filter(|(_, value)| !value.is_empty()) { (fact(label, printable(value))) } }
            @if self.is_cut { p .notice { "The message was too long to be held whole." } }
            @if self.html.is_some() {
                section #html {
                    h2 { "HTML" }
                    p .soft { "Scripts don't run, and remote images and styles aren't loaded." }
                    iframe .mail title="The message" src=(body) sandbox="allow-popups allow-popups-to-escape-sandbox" {}
                }
            }
            @if let Some(text) = &self.text { section #text { h2 { "Text" } pre .mail { (text) } } }
        };
        (brief.title(), main)
    }

    /// The document that is served at [`BODY_PATH`], always with [`BODY_POLICY`].
    #[must_use]
    pub fn inert_html(&self) -> String {
        let mut document = String::from("<!DOCTYPE html><base target=\"_blank\">");
        for (index, piece) in self.html.as_deref().unwrap_or_default().split('<').enumerate() {
            let starts_with =
                |name: &&str| piece.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name));
            if index > 0 {
                // `wbr` is empty and invisible.
                document.push_str(if DISARMED.iter().any(starts_with) { "<wbr " } else { "<" });
            }
            document.push_str(piece);
        }
        document
    }
}
