//! Runs the steps of a case against an account.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::case::{Action, CallStep, Case, Library, Message, Outcome, Repetition};
use crate::expression::{Evaluator, Syntax};

/// The region of every account.
pub const REGION: &str = "us-east-1";
/// The id of every account.
pub const ACCOUNT: &str = "000000000000";
/// The image of real containers.
pub(crate) const BUSYBOX: &str = "drydock-test/busybox:1";
/// The pause between repeated calls doubles from the first of these to the second.
const PAUSES: (Duration, Duration) = (Duration::from_millis(25), Duration::from_secs(1));
/// Characters of a result that a failure shows.
const SHOWN_CHARS_MAX: usize = 3_000;

/// One request.
#[derive(Debug, Serialize)]
pub struct Call<'a> {
    /// boto3's name of the service.
    pub service: &'a str,
    /// AWS's name of the operation.
    pub operation: &'a str,
    /// The request, as AWS's JSON.
    pub fields: Map<String, Value>,
    /// The region that gets the request.
    pub region: &'a str,
    /// `Credentials` of AssumeRole, unless the account's owner calls.
    pub credentials: Option<Value>,
}

/// An error that a service has returned.
#[derive(Debug, Serialize, Deserialize)]
pub struct Refusal {
    /// The exception.
    pub code: String,
    /// Its text.
    pub message: String,
    /// HTTP's status, if the account knows it.
    pub status: Option<u16>,
}

/// An empty account under `--like-aws`.
pub trait Account {
    /// Makes a call.
    ///
    /// # Errors
    /// The call had no response.
    fn call(&mut self, call: &Call<'_>) -> Result<Result<Value, Refusal>>;

    /// Lets time pass.
    ///
    /// # Errors
    /// The account has broken down.
    fn wait(&mut self, time: Duration) -> Result<()>;

    /// The account's time since 1970.
    fn now(&self) -> Duration;

    /// How long `until` waits, unless the step asks for more.
    fn patience(&self) -> Duration;
}

/// Plays a case.
///
/// # Errors
/// The first step that fails, with its place.
pub fn play(library: &Library, case: &Case, account: &mut dyn Account) -> Result<()> {
    let arn = format!("arn:aws:ecs:{REGION}:{ACCOUNT}");
    let variables = json!({ "region": REGION, "account": ACCOUNT, "arn": arn, "busybox": BUSYBOX });
    Player { library, account, evaluator: Evaluator::new(), variables, used: BTreeSet::new() }.run(case)
}

/// Plays a case, and describes the problem unless the result is the one that the case declares.
pub fn judge(library: &Library, case: &Case, account: &mut dyn Account) -> Option<String> {
    match (play(library, case, account), &case.difference) {
        (Ok(()), None) | (Err(_), Some(_)) => None,
        (Ok(()), Some(_)) => Some(format!("{}: the case passes, so remove its `differs`", case.title)),
        (Err(error), None) => Some(format!("{}: {error:#}", case.title)),
    }
}

struct Player<'a> {
    library: &'a Library,
    account: &'a mut dyn Account,
    evaluator: Evaluator,
    variables: Value,
    /// The fixtures that have run.
    used: BTreeSet<String>,
}

impl Player<'_> {
    fn run(&mut self, case: &Case) -> Result<()> {
        for step in &case.steps {
            self.variables["now"] = json!(self.account.now().as_secs());
            self.act(&step.action).with_context(|| format!("{}:{}", case.file.display(), step.line))?;
        }
        Ok(())
    }

    fn act(&mut self, action: &Action) -> Result<()> {
        match action {
            Action::Call(step) => {
                let result = self.repeat(step).with_context(|| step.operation.clone())?;
                if let Some(name) = &step.variable {
                    self.variables[name] = result;
                }
            }
            Action::Let { name, value } if value.starts_with(['{', '@']) => {
                self.variables[name] = Value::Object(self.merge(value)?);
            }
            Action::Let { name, value } => self.variables[name] = self.evaluate(value, &self.variables)?,
            Action::Assert(expression) => self.expect(expression, &self.variables)?,
            Action::Wait(time) => self.account.wait(*time)?,
            Action::Use(name) => {
                let fixture = self.library.fixtures.get(name).with_context(|| format!("no fixture is named {name}"))?;
                if self.used.insert(name.clone()) {
                    self.run(fixture)?;
                }
            }
        }
        Ok(())
    }

    fn repeat(&mut self, step: &CallStep) -> Result<Value> {
        let start = self.account.now();
        let (mut pause, mut count) = (PAUSES.0, 0);
        loop {
            count += 1;
            self.variables["i"] = json!(count);
            let result = self.call(step);
            let elapsed = self.account.now().saturating_sub(start);
            match step.repetition {
                Repetition::Times(times) if result.is_ok() && count < times => continue,
                Repetition::Throughout(time) if result.is_ok() && elapsed < time => {}
                Repetition::Until(timeout)
                    if result.is_err() && elapsed < self.account.patience().max(timeout.unwrap_or_default()) => {}
                _ => return result,
            }
            self.account.wait(pause)?;
            pause = (pause * 2).min(PAUSES.1);
        }
    }

    fn call(&mut self, step: &CallStep) -> Result<Value> {
        let credentials = step.caller.as_ref().map(|name| {
            self.variables[name].get("Credentials").cloned().with_context(|| format!("{name} has no credentials"))
        });
        let call = Call {
            service: &step.service,
            operation: &step.operation,
            fields: self.merge(&step.fields)?,
            region: step.region.as_deref().unwrap_or(REGION),
            credentials: credentials.transpose()?,
        };
        let result = match (self.account.call(&call)?, &step.outcome) {
            (Ok(response), Outcome::Success | Outcome::Either) => response,
            (Err(refusal), Outcome::Either) => json!(refusal),
            (Err(refusal), Outcome::Success) => bail!("refused with {}: {}", refusal.code, refusal.message),
            (Ok(response), Outcome::Refusal { codes, .. }) => bail!("expected {codes:?}, but got {}", shown(&response)),
            (Err(refusal), Outcome::Refusal { codes, message }) => {
                self.expect_refusal(&refusal, codes, message)?;
                json!(refusal)
            }
        };
        for expectation in &step.expectations {
            self.expect(expectation, &result)?;
        }
        Ok(result)
    }

    fn expect_refusal(&self, refusal: &Refusal, codes: &[String], message: &Message) -> Result<()> {
        let text = |line| self.evaluator.insert(line, Syntax::Text, &self.variables);
        let fits = match message {
            Message::Any => true,
            Message::Exactly(line) => refusal.message == text(line)?,
            Message::Containing(line) => refusal.message.contains(&text(line)?),
        };
        ensure!(
            fits && codes.contains(&refusal.code),
            "expected {codes:?} with {message:?}, but got {}: {}",
            refusal.code,
            refusal.message
        );
        Ok(())
    }

    fn evaluate(&self, line: &str, document: &Value) -> Result<Value> {
        self.evaluator.evaluate(&self.evaluator.insert(line, Syntax::JmesPath, &self.variables)?, document)
    }

    fn expect(&self, line: &str, document: &Value) -> Result<()> {
        if self.evaluate(line, document).with_context(|| shown(document))? == Value::Bool(true) {
            return Ok(());
        }
        let left = line.split_once(" == ").and_then(|(left, _)| self.evaluate(left, document).ok());
        match left {
            Some(left) if !left.is_null() => bail!("expected {line}, but the left side is {}", shown(&left)),
            _ => bail!("expected {line} of {}", shown(document)),
        }
    }

    fn merge(&self, objects: &str) -> Result<Map<String, Value>> {
        let text = self.evaluator.insert(objects, Syntax::Json, &self.variables)?;
        let mut fields = Map::new();
        for object in serde_json::Deserializer::from_str(&text).into_iter::<Map<String, Value>>() {
            fields.extend(object.with_context(|| format!("this isn't a sequence of JSON objects: {text}"))?);
        }
        fields.retain(|_, value| !value.is_null());
        Ok(fields)
    }
}

fn shown(value: &Value) -> String {
    value.to_string().chars().take(SHOWN_CHARS_MAX).collect()
}
