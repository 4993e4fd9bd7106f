//! Metric math: the parser, the operators and the functions. A series has one optional value for each period of a common grid.

/// Characters of an expression, and its depth. More are refused.
const CHARS_MAX: usize = 2_048;
const DEPTH_MAX: usize = 32;
/// The binary operators, from the weakest to the strongest.
const LEVELS: [&[&str]; 6] =
    [&["OR", "||"], &["AND", "&&"], &["==", "!=", "<=", ">=", "<", ">"], &["+", "-"], &["*", "/"], &["^"]];
/// The functions, with their least and most arguments.
const FUNCTIONS: [(&str, usize, usize); 16] = [
    ("SUM", 1, 1),
    ("AVG", 1, 1),
    ("MIN", 1, 1),
    ("MAX", 1, 1),
    ("ABS", 1, 1),
    ("CEIL", 1, 1),
    ("FLOOR", 1, 1),
    ("FILL", 2, 2),
    ("IF", 2, 3),
    ("RATE", 1, 1),
    ("DIFF", 1, 1),
    ("RUNNING_SUM", 1, 1),
    ("PERIOD", 1, 1),
    ("TIME_SERIES", 1, 1),
    ("METRIC_COUNT", 1, 1),
    ("REPEAT", 0, 0),
];

/// Why a query can't be evaluated.
#[derive(Debug, Clone)]
pub(crate) enum Problem {
    /// AWS refuses the query too.
    Invalid(String),
    /// The name of a function or a statistic that Drydock doesn't have.
    Unsupported(String),
}

impl std::fmt::Display for Problem {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Invalid(text) => out.write_str(text),
            Self::Unsupported(name) => write!(out, "Drydock can't evaluate {name:.64}"),
        }
    }
}

/// One step of an expression in postfix order, which needs no recursion to evaluate.
#[derive(Debug)]
pub(super) enum Step {
    Number(f64),
    Id(String),
    /// The metrics whose ids contain this text.
    Metrics(String),
    /// An operator, a function or `[`, and the number of its arguments.
    Call(&'static str, usize),
}

pub(super) fn parse(text: &str) -> Result<Vec<Step>, Problem> {
    let mut parser = Parser { rest: text, steps: Vec::new() };
    if text.len() > CHARS_MAX {
        return Err(Problem::Invalid(format!("An expression can have at most {CHARS_MAX} characters")));
    }
    parser.binary(0, 0)?;
    if parser.rest.trim().is_empty() { Ok(parser.steps) } else { Err(parser.unexpected()) }
}

struct Parser<'a> {
    rest: &'a str,
    steps: Vec<Step>,
}

impl<'a> Parser<'a> {
    fn unexpected(&self) -> Problem {
        Problem::Invalid(format!("Invalid syntax before '{:.32}'", self.rest))
    }

    fn eat(&mut self, token: &str) -> bool {
        self.rest.trim_start().strip_prefix(token).map(|rest| self.rest = rest).is_some()
    }

    fn expect(&mut self, token: &str) -> Result<(), Problem> {
        if self.eat(token) { Ok(()) } else { Err(self.unexpected()) }
    }

    fn word(&mut self) -> &'a str {
        let text = self.rest.trim_start();
        let end =
            text.find(|letter: char| !letter.is_ascii_alphanumeric() && !"_.".contains(letter)).unwrap_or(text.len());
        self.rest = &text[end..];
        &text[..end]
    }

    fn binary(&mut self, level: usize, depth: usize) -> Result<(), Problem> {
        let Some(operators) = LEVELS.get(level) else { return self.operand(depth + 1) };
        self.binary(level + 1, depth)?;
        while let Some(operator) = operators.iter().find(|operator| self.eat(operator)) {
            self.binary(level + 1, depth)?;
            self.steps.push(Step::Call(operator, 2));
        }
        Ok(())
    }

    fn list(&mut self, end: &str, depth: usize) -> Result<usize, Problem> {
        let mut count = 0;
        while count == 0 || self.eat(",") {
            self.binary(0, depth)?;
            count += 1;
        }
        self.expect(end).map(|()| count)
    }

    fn operand(&mut self, depth: usize) -> Result<(), Problem> {
        let step = if depth > DEPTH_MAX {
            return Err(Problem::Invalid(format!("An expression can be nested at most {DEPTH_MAX} levels deep")));
        } else if self.eat("(") {
            self.binary(0, depth)?;
            return self.expect(")");
        } else if self.eat("-") {
            self.steps.push(Step::Number(0.0));
            self.binary(LEVELS.len() - 1, depth)?;
            Step::Call("-", 2)
        } else if self.eat("[") {
            Step::Call("[", self.list("]", depth)?)
        } else {
            match self.word() {
                word if word.starts_with(char::is_lowercase) => Step::Id(word.to_owned()),
                word if word.starts_with(char::is_uppercase) => self.function(word, depth)?,
                word if word.ends_with(['e', 'E']) && self.eat("-") => {
                    Step::Number(format!("{word}-{}", self.word()).parse().map_err(|_| self.unexpected())?)
                }
                word => Step::Number(word.parse().map_err(|_| self.unexpected())?),
            }
        };
        self.steps.push(step);
        Ok(())
    }

    fn function(&mut self, name: &str, depth: usize) -> Result<Step, Problem> {
        if name == "METRICS" {
            self.expect("(")?;
            let (filter, rest) = self.rest.split_once(')').ok_or_else(|| self.unexpected())?;
            self.rest = rest;
            return Ok(Step::Metrics(filter.trim_matches([' ', '"', '\'']).to_owned()));
        }
        let known = FUNCTIONS.into_iter().find(|(known, ..)| *known == name);
        let (name, least, most) = known.ok_or_else(|| Problem::Unsupported(name.to_owned()))?;
        let count = if self.eat("(") { self.list(")", depth)? } else { 0 };
        let wrong = || Problem::Invalid(format!("{name} has the wrong number of arguments"));
        (least..=most).contains(&count).then_some(Step::Call(name, count)).ok_or_else(wrong)
    }
}

pub(super) type Values = Vec<Option<f64>>;

#[derive(Debug, Clone)]
pub(super) enum Operand {
    Scalar(Option<f64>),
    Series(Values),
    /// Holds no arrays.
    Array(Vec<Self>),
    /// FILL's keyword.
    Repeat,
}

impl Operand {
    pub(super) fn at(&self, index: usize) -> Option<f64> {
        match self {
            Self::Scalar(value) => *value,
            Self::Series(values) => *values.get(index)?,
            _ => None,
        }
    }

    pub(super) fn members(&self) -> &[Self] {
        if let Self::Array(members) = self { members } else { std::slice::from_ref(self) }
    }
}

/// Applies an operator or a function on a grid of `length` periods of `period` seconds.
pub(super) fn call(name: &str, arguments: &[Operand], length: usize, period: f64) -> Operand {
    use Operand::{Array, Scalar, Series};
    let series = |value: &mut dyn FnMut(usize) -> Option<f64>| {
        Series((0..length).map(|at| value(at).filter(|one| one.is_finite())).collect())
    };
    let each = |value: &mut dyn FnMut(usize) -> Option<f64>| match arguments.iter().all(|one| matches!(one, Scalar(_)))
    {
        true => Scalar(value(0).filter(|one| one.is_finite())),
        false => series(value),
    };
    let mut previous: Option<(usize, f64)> = None;
    match (name, arguments) {
        ("[", _) => Array(arguments.iter().flat_map(Operand::members).cloned().collect()),
        ("REPEAT", _) => Operand::Repeat,
        ("PERIOD", _) => Scalar(Some(period)),
        ("METRIC_COUNT", [all]) => Scalar(Some(all.members().len() as f64)),
        ("SUM" | "AVG" | "MIN" | "MAX", [Array(all)]) => {
            series(&mut |at| aggregate(name, all.iter().filter_map(|one| one.at(at))))
        }
        ("SUM" | "AVG" | "MIN" | "MAX", [one]) => Scalar(aggregate(name, (0..length).filter_map(|at| one.at(at)))),
        (_, [Array(_), Array(_), ..] | [_, _, Array(_)]) => Scalar(None),
        (_, [Array(all), rest @ ..]) => Array(
            all.iter().map(|one| call(name, &[std::slice::from_ref(one), rest].concat(), length, period)).collect(),
        ),
        (_, [left, Array(all)]) => {
            Array(all.iter().map(|one| call(name, &[left.clone(), one.clone()], length, period)).collect())
        }
        ("TIME_SERIES", [one]) => series(&mut |at| one.at(at)),
        ("ABS", [one]) => each(&mut |at| one.at(at).map(f64::abs)),
        ("CEIL", [one]) => each(&mut |at| one.at(at).map(f64::ceil)),
        ("FLOOR", [one]) => each(&mut |at| one.at(at).map(f64::floor)),
        ("RUNNING_SUM", [one]) => {
            series(&mut |at| Some(previous.insert((at, one.at(at)? + previous.map_or(0.0, |(_, sum)| sum))).1))
        }
        ("RATE" | "DIFF", [one]) => series(&mut |at| {
            let (then, before) = previous.replace((at, one.at(at)?))?;
            Some((one.at(at)? - before) / if name == "RATE" { (at - then) as f64 * period } else { 1.0 })
        }),
        ("FILL", [one, Operand::Repeat]) => series(&mut |at| {
            previous = one.at(at).map(|value| (at, value)).or(previous);
            previous.map(|(_, value)| value)
        }),
        ("FILL", [one, filler]) => series(&mut |at| one.at(at).or(filler.at(at))),
        ("IF", [condition, yes, no @ ..]) => each(&mut |at| match condition.at(at).is_some_and(|value| value != 0.0) {
            true => yes.at(at).or(Some(0.0)),
            // A constant alone makes no datapoint.
            false => no.first().filter(|no| condition.at(at).is_some() || matches!(no, Series(_)))?.at(at),
        }),
        // If only one of two series has a value, the other series counts as zero.
        (_, [left @ Series(_), right @ Series(_)]) => series(&mut |at| {
            left.at(at).or(right.at(at)).map(|_| operate(name, left.at(at).unwrap_or(0.0), right.at(at).unwrap_or(0.0)))
        }),
        (_, [left, right]) => each(&mut |at| Some(operate(name, left.at(at)?, right.at(at)?))),
        _ => Scalar(None),
    }
}

fn aggregate(name: &str, values: impl Iterator<Item = f64> + Clone) -> Option<f64> {
    match name {
        "MIN" => values.reduce(f64::min),
        "MAX" => values.reduce(f64::max),
        "SUM" => values.reduce(|sum, value| sum + value),
        _ => Some(aggregate("SUM", values.clone())? / values.count() as f64),
    }
}

fn operate(operator: &str, left: f64, right: f64) -> f64 {
    match operator {
        "+" => left + right,
        "-" => left - right,
        "*" => left * right,
        "/" => left / right,
        "^" => left.powf(right),
        "==" => (left == right).into(),
        "!=" => (left != right).into(),
        "<=" => (left <= right).into(),
        ">=" => (left >= right).into(),
        "<" => (left < right).into(),
        ">" => (left > right).into(),
        "AND" | "&&" => (left != 0.0 && right != 0.0).into(),
        _ => (left != 0.0 || right != 0.0).into(),
    }
}
