//! The hosts, URLs and ARNs that a task definition mentions in the clear. Secrets are sealed, so what they hold isn't found.

use drydock_proto::ecs::TaskDefinition;

/// A word of an environment variable, a command or an entry point.
#[derive(Debug, Clone, Copy)]
pub struct Mention<'a> {
    /// The environment variable; empty for a command or an entry point.
    pub variable: &'a str,
    /// The word itself.
    pub word: &'a str,
}

impl Mention<'_> {
    /// Where it was found, for people.
    #[must_use]
    pub fn source(&self) -> String {
        match self.variable {
            "" => "a container's command".to_owned(),
            variable => format!("the variable {variable}"),
        }
    }

    /// The word as a host name in lower case, with its port if that is written or follows from the scheme.
    #[must_use]
    pub fn endpoint(&self) -> (String, Option<u16>) {
        let (scheme, rest) = self.word.split_once("://").unwrap_or(("", self.word));
        let authority = rest.split('/').next().unwrap_or_default();
        let (host, port) = authority.split_once(':').unwrap_or((authority, ""));
        let usual = match scheme {
            "http" | "ws" => Some(80),
            "https" | "wss" => Some(443),
            _ => None,
        };
        (host.trim_end_matches('.').to_lowercase(), port.parse().ok().or(usual))
    }
}

/// All words of all containers. `@` ends a word, which separates the credentials of a URL from its host.
pub fn mentions(definition: &TaskDefinition) -> impl Iterator<Item = Mention<'_>> {
    let texts = definition.container_definitions.iter().flat_map(|container| {
        let variables = container.environment.iter().map(|pair| (pair.name(), pair.value()));
        variables.chain(container.entry_point.iter().chain(&container.command).map(|text| ("", text.as_str())))
    });
    texts.flat_map(|(variable, text)| {
        let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && !".-_:/".contains(letter));
        words.filter(|word| !word.is_empty()).map(move |word| Mention { variable, word })
    })
}
