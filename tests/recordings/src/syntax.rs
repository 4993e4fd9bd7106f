//! Reads the text of a file of cases.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};

use crate::case::{Action, CallStep, Case, Message, Need, Outcome, Repetition, Step};

pub(crate) fn parse(file: &Path, text: &str) -> Result<Vec<Case>> {
    let mut cases: Vec<Case> = Vec::new();
    let mut lines = text.lines().zip(1..);
    while let Some((first, number)) = lines.next() {
        if first.trim().is_empty() || first.trim_start().starts_with('#') {
            continue;
        }
        if let Some(title) = first.strip_prefix("== ") {
            cases.push(Case { title: title.to_owned(), file: file.to_owned(), ..Case::default() });
            continue;
        }
        let place = || format!("{}:{number}", file.display());
        let mut line = first.to_owned();
        while !first.starts_with(' ') && has_open_object(&line) {
            line.push_str(lines.next().context("an object doesn't end").with_context(place)?.0);
        }
        let case = cases.last_mut().context("a case must begin with `==`").with_context(place)?;
        add_line(case, &line, number).with_context(place)?;
    }
    Ok(cases)
}

fn has_open_object(line: &str) -> bool {
    let (mut depth, mut in_string, mut is_escaped) = (0, false, false);
    for letter in line.chars() {
        match letter {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '"' => in_string = !in_string,
            '{' if !in_string => depth += 1,
            '}' if !in_string => depth -= 1,
            _ => {}
        }
    }
    depth > 0
}

fn first_word(text: &str) -> (&str, &str) {
    text.split_once(' ').map_or((text, ""), |(word, rest)| (word, rest.trim_start()))
}

fn add_line(case: &mut Case, line: &str, number: usize) -> Result<()> {
    if line.starts_with(' ') {
        let Some(Step { action: Action::Call(call), .. }) = case.steps.last_mut() else {
            bail!("an expectation must follow a call");
        };
        add_expectation(call, line.trim_start());
        return Ok(());
    }
    let action = match first_word(line) {
        ("from", checks) => {
            case.checks.extend(checks.split_whitespace().map(str::to_owned));
            return Ok(());
        }
        ("needs", what) => {
            case.need = need(what)?;
            return Ok(());
        }
        ("differs:", reason) => {
            case.difference = Some(reason.to_owned());
            return Ok(());
        }
        ("let", rest) => {
            let (name, value) = rest.split_once(" = ").context("write `let NAME = VALUE`")?;
            Action::Let { name: name.to_owned(), value: value.to_owned() }
        }
        ("assert", expression) => Action::Assert(expression.to_owned()),
        ("wait", time) => Action::Wait(seconds(time)?),
        ("use", fixture) => Action::Use(fixture.to_owned()),
        _ => Action::Call(Box::new(call(line)?)),
    };
    case.steps.push(Step { line: number, action });
    Ok(())
}

fn need(text: &str) -> Result<Need> {
    Ok(match first_word(text) {
        ("process", "") => Need::Process,
        ("docker", "") => Need::Docker,
        ("machine:", reason) => Need::Machine(reason.to_owned()),
        ("service:", reason) => Need::Service(reason.to_owned()),
        _ => bail!("`{text}` is no need"),
    })
}

fn seconds(text: &str) -> Result<Duration> {
    let count = text.strip_suffix('s').and_then(|count| count.parse().ok());
    count.map(Duration::from_secs).with_context(|| format!("`{text}` is no time, such as 30s"))
}

fn call(line: &str) -> Result<CallStep> {
    let mut call = CallStep::default();
    let mut text = line;
    loop {
        let (word, rest) = first_word(text);
        let (argument, after) = first_word(rest);
        text = after;
        match word {
            _ if argument == "=" => call.variable = Some(word.to_owned()),
            "until" => {
                let timeout = seconds(argument).ok();
                call.repetition = Repetition::Until(timeout);
                text = if timeout.is_some() { after } else { rest };
            }
            "throughout" => call.repetition = Repetition::Throughout(seconds(argument)?),
            "times" => call.repetition = Repetition::Times(argument.parse()?),
            "in" => call.region = Some(argument.to_owned()),
            "as" => call.caller = Some(argument.to_owned()),
            _ => {
                let (service, operation) = word.split_once(':').unwrap_or(("ecs", word));
                ensure!(operation.starts_with(char::is_uppercase), "`{word}` is no operation");
                (call.service, call.operation, call.fields) = (service.into(), operation.into(), rest.into());
                return Ok(call);
            }
        }
    }
}

fn add_expectation(call: &mut CallStep, line: &str) {
    if line == "?" {
        call.outcome = Outcome::Either;
    } else if let Some(refusal) = line.strip_prefix("! ") {
        let (codes, rest) = first_word(refusal);
        let message = match (codes.ends_with(':'), rest.strip_prefix("~ ")) {
            (false, Some(part)) => Message::Containing(part.to_owned()),
            (false, None) if rest.is_empty() => Message::Any,
            _ => Message::Exactly(rest.to_owned()),
        };
        let codes = codes.trim_end_matches(':').split('|').map(str::to_owned).collect();
        call.outcome = Outcome::Refusal { codes, message };
    } else {
        call.expectations.push(line.to_owned());
    }
}
