//! Finds the blanks that a deployment fills in before it reads a file, such as `${TAG}`, `<IMAGE>` and ecspresso's `{{ must_env … }}`.
//! Each is replaced by a token, so that the file can be parsed with its lines unchanged. No IO.

use std::collections::BTreeMap;

/// These surround a blank's number. They are valid in a plain scalar of YAML.
const TOKEN: (&str, &str) = ("zqblank", "qz");
/// The marks around a variable's name, and whether the name must be in capitals.
const BRACKETS: [(&str, &str, bool); 9] = [
    ("${", "}", false),
    ("$(", ")", false),
    ("#{", "}#", false),
    ("#{", "}", false),
    ("<", ">", false),
    ("%%", "%%", false),
    ("__", "__", true),
    ("%", "%", true),
    ("@", "@", true),
];
/// Shorter words in capitals, such as the `%Y%` of a date's format, aren't variables.
const CAPITALS_MIN: usize = 3;
/// Bytes of a blank. A longer text isn't one.
const BLANK_BYTES_MAX: usize = 512;

#[derive(Debug, Clone)]
pub(super) struct Blank {
    /// As it is written in the file.
    pub spelling: String,
    /// The variable, or what is looked up.
    pub name: String,
    /// The user's value, or the default.
    pub value: Option<String>,
    pub is_given: bool,
    /// A shell would replace it too, so in a command it may be meant for the container.
    pub is_shell_like: bool,
    /// It is an instruction of a template language, such as `{{ if … }}`.
    pub is_directive: bool,
    pub line: u32,
}

pub(super) enum Piece<'a> {
    Text(&'a str),
    Blank(&'a Blank),
}

#[derive(Default)]
pub(super) struct Blanks(pub Vec<Blank>);

impl Blanks {
    /// The text with tokens. In JSON, a token outside a string gets quotes.
    pub(super) fn mark(text: &str, is_json: bool, variables: &BTreeMap<String, String>) -> (String, Self) {
        let (mut marked, mut blanks) = (String::new(), Vec::new());
        let (mut rest, mut is_in_string, mut line) = (text, false, 1_u32);
        while let Some(letter) = rest.chars().next() {
            if let Some(mut blank) = blank_at(rest, line) {
                rest = &rest[blank.spelling.len()..];
                blank.is_given = variables.contains_key(&blank.name);
                blank.value = variables.get(&blank.name).cloned().or(blank.value);
                let quote = if is_json && !is_in_string { "\"" } else { "" };
                marked.extend([quote, TOKEN.0, blanks.len().to_string().as_str(), TOKEN.1, quote]);
                blanks.push(blank);
                continue;
            }
            let is_escape = is_in_string && (rest.starts_with("\\\"") || rest.starts_with("\\\\"));
            let (taken, after) = rest.split_at(if is_escape { 2 } else { letter.len_utf8() });
            is_in_string ^= letter == '"';
            line = line.saturating_add(u32::from(letter == '\n'));
            marked.push_str(taken);
            rest = after;
        }
        (marked, Self(blanks))
    }

    pub(super) fn pieces<'a>(&'a self, text: &'a str) -> Vec<Piece<'a>> {
        let mut parts = text.split(TOKEN.0);
        let mut pieces: Vec<Piece<'_>> = parts.next().map(Piece::Text).into_iter().collect();
        for part in parts {
            let found = part
                .split_once(TOKEN.1)
                .and_then(|(number, rest)| Some((self.0.get(number.parse::<usize>().ok()?)?, rest)));
            pieces.extend(match found {
                Some((blank, rest)) => [Piece::Blank(blank), Piece::Text(rest)],
                None => [Piece::Text(TOKEN.0), Piece::Text(part)],
            });
        }
        pieces.retain(|piece| !matches!(piece, Piece::Text("")));
        pieces
    }

    /// A text as the file has it.
    pub(super) fn restored(&self, text: &str) -> String {
        let spell = |piece: Piece<'_>| match piece {
            Piece::Text(text) => text.to_owned(),
            Piece::Blank(blank) => blank.spelling.clone(),
        };
        self.pieces(text).into_iter().map(spell).collect()
    }

    /// A text whose blanks have their values, or else what `unknown` gives.
    pub(super) fn filled(&self, text: &str, unknown: impl Fn(&Blank) -> String) -> String {
        let fill = |piece: Piece<'_>| match piece {
            Piece::Text(text) => text.to_owned(),
            Piece::Blank(blank) => blank.value.clone().unwrap_or_else(|| unknown(blank)),
        };
        self.pieces(text).into_iter().map(fill).collect()
    }
}

/// Whether a text is a word such as `EXECUTION_ROLE_ARN`.
pub(super) fn is_capitals(text: &str) -> bool {
    text.len() >= CAPITALS_MIN
        && text.starts_with(|letter: char| letter.is_ascii_uppercase())
        && text.chars().all(|letter| letter.is_ascii_uppercase() || letter.is_ascii_digit() || letter == '_')
}

fn blank_at(text: &str, line: u32) -> Option<Blank> {
    if !text.starts_with(['$', '{', '#', '<', '%', '_', '@']) {
        return None;
    }
    let end = text.char_indices().find(|(at, letter)| *letter == '\n' || *at >= BLANK_BYTES_MAX);
    let text = &text[..end.map_or(text.len(), |(at, _)| at)];
    let between = |open: &str, close: &str| {
        let (inner, _) = text.strip_prefix(open)?.split_once(close)?;
        Some((&text[..open.len() + inner.len() + close.len()], inner))
    };
    let blank = |spelling: &str, name: &str, value: Option<&str>| Blank {
        spelling: spelling.to_owned(),
        name: name.to_owned(),
        value: value.map(str::to_owned),
        is_given: false,
        is_shell_like: !spelling.ends_with("}}"),
        is_directive: false,
        line,
    };
    if let Some((spelling, action)) = between("${{", "}}").or_else(|| between("{{", "}}")) {
        let words = action_words(action);
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        return Some(match words[..] {
            [] => return None,
            ["if" | "else" | "end" | "range" | "with", ..] => {
                Blank { is_directive: true, ..blank(spelling, action, None) }
            }
            ["env", name, default] => blank(spelling, name, Some(default)),
            // GitHub's contexts come before the name, as in `secrets.TOKEN`.
            [name] if spelling.starts_with('$') => blank(spelling, name.rsplit('.').next()?, None),
            [name] => blank(spelling, name.trim_start_matches('.'), None),
            [_, ref arguments @ ..] => blank(spelling, &arguments.join("."), None),
        });
    }
    if let Some((spelling, action)) = between("{%", "%}") {
        return Some(Blank { is_directive: true, ..blank(spelling, action, None) });
    }
    for (open, close, needs_capitals) in BRACKETS {
        let Some((spelling, inner)) = between(open, close) else { continue };
        let (name, default) = inner.split_once(":-").map_or((inner, None), |(name, default)| (name, Some(default)));
        let is_name = name.starts_with(|letter: char| letter.is_ascii_alphabetic())
            && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "_-.".contains(letter));
        if is_name && (!needs_capitals || is_capitals(name)) && !inner.contains(['"', '\\']) {
            return Some(blank(spelling, name, default));
        }
    }
    let name = text.strip_prefix('$')?.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').next()?;
    is_capitals(name).then(|| blank(&text[..=name.len()], name, None))
}

/// The words of the first command in `{{ … }}`, without their quotes.
fn action_words(action: &str) -> Vec<String> {
    let (mut words, mut rest) = (Vec::new(), action.trim_matches('-').trim());
    while !rest.is_empty() && !rest.starts_with('|') {
        let quoted = ["`", "\\\"", "\"", "'"].into_iter().find_map(|quote| rest.strip_prefix(quote)?.split_once(quote));
        let (word, after) = quoted.unwrap_or_else(|| rest.split_at(rest.find([' ', '|']).unwrap_or(rest.len())));
        words.push(word.to_owned());
        rest = after.trim_start();
    }
    words
}
