//! Says what Terraform's functions demand of their arguments, given the demand on their results.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::demand::{Collection, Demand, Primitive};
use crate::evaluation::Evaluator as _;
use crate::syntax::{EXPANSION, Expr, Form};
use crate::uses::{Mood, Reading, Walk};

/// `{}` in Base64, which is both a text and a document.
const ENCODED_OBJECT: &str = "e30=";
/// A longer `length` in a comparison is taken for that of a string.
const LIST_LENGTH_MAX: usize = 6;

fn text() -> Demand {
    Demand::of(Primitive::Text)
}

fn list(item: Demand) -> Demand {
    Demand::collection(Collection::List, item)
}

/// The demand on the first argument, and that on the others, for the functions that need no more thought.
fn transfer(name: &str, result: Demand) -> (Demand, Demand) {
    let number = || Demand::of(Primitive::Number);
    let as_list = |result: Demand| Demand { key: None, ..result }.into_list();
    let first = match name {
        EXPANSION => list(result),
        "sensitive" | "nonsensitive" | "ephemeralasnull" | "abspath" | "pathexpand" => result,
        "tostring" | "trimspace" | "chomp" | "trim" | "trimprefix" | "trimsuffix" | "lower" => {
            return (result.and(text()), text());
        }
        "tonumber" | "parseint" => Demand { names: result.names, receivers: result.receivers, ..number() },
        "tobool" => Demand::of(Primitive::Bool),
        "toset" => result.into_list(),
        "tomap" => Demand { collection: Collection::Map, ..result },
        "tolist" | "sort" | "distinct" | "compact" | "reverse" => as_list(result),
        "flatten" => Demand { is_flattened: true, ..as_list(result) },
        "concat" | "coalescelist" | "setunion" | "setintersection" | "setsubtract" => {
            let result = if name.starts_with("set") { result.into_list() } else { as_list(result) };
            return (result.clone(), result);
        }
        "coalesce" => return (result.clone(), result),
        "one" => Demand { length_min: 1, ..list(result) },
        "chunklist" => return (as_list(result.element()), number()),
        "setproduct" => return (list(Demand::default()), list(Demand::default())),
        "index" => list(Demand::default()),
        "alltrue" | "anytrue" => list(Demand::of(Primitive::Bool)),
        "sum" => list(number()),
        "values" => Demand::collection(Collection::Map, result.element()),
        "keys" => Demand { collection: Collection::Map, key: Some(Box::new(result.element())), ..Demand::default() },
        "zipmap" => return (list(text()), list(result.any_item())),
        "length" => Demand { length_min: result.length_min.min(LIST_LENGTH_MAX), ..Demand::default() },
        "jsondecode" | "yamldecode" => Demand { document: Some(Box::new(result)), ..text() },
        "jsonencode" | "yamlencode" => {
            let names = Demand { receivers: result.receivers, names: result.names, ..Demand::default() };
            result.document.map_or(names, |document| *document)
        }
        "base64decode" => Demand { choices: vec![ENCODED_OBJECT.into()], ..text() },
        "cidrsubnet" | "cidrsubnets" | "cidrhost" | "cidrnetmask" => {
            return (Demand::received_by("aws_vpc.cidr_block".to_owned()).and(text()), number());
        }
        "min" | "max" | "abs" | "ceil" | "floor" | "pow" | "log" | "signum" | "range" => return (number(), number()),
        "substr" => return (text(), number()),
        "upper" | "title" | "replace" | "startswith" | "endswith" | "strcontains" | "urlencode" | "base64encode"
        | "md5" | "sha1" | "sha256" | "basename" | "dirname" | "regexall" | "format" => return (text(), text()),
        _ => Demand::default(),
    };
    (first, Demand::default())
}

impl Walk<'_> {
    pub(crate) fn call(&mut self, name: &str, arguments: &[Expr], result: Demand) {
        match (name, arguments) {
            ("try", [attempts @ .., last]) => {
                self.in_mood(Mood::Tolerant, |walk| {
                    attempts.iter().for_each(|attempt| walk.push(attempt, result.clone()))
                });
                self.push(last, result);
            }
            ("can", [attempt]) => {
                let mood = if self.mood == Mood::Asserted { Mood::Plain } else { Mood::Tolerant };
                self.in_mood(mood, |walk| walk.push(attempt, Demand::default()));
            }
            ("lookup" | "element", [container, key, default @ ..]) => {
                default.iter().for_each(|default| self.push(default, result.clone()));
                let fact = self.scope.evaluate(container);
                let mut demand = self.index(&fact, key, result, default.is_empty() && self.mood != Mood::Tolerant);
                if name == "element" {
                    // The index wraps around.
                    demand = Demand { length_min: demand.length_min.max(1), ..demand.into_list() };
                }
                self.push(container, demand);
            }
            ("slice", [whole, start, end]) => {
                let length_min = self.scope.evaluate(end).number().unwrap_or(0);
                self.push(whole, Demand { length_min, ..result.into_list() });
                [start, end].into_iter().for_each(|bound| self.push(bound, Demand::of(Primitive::Number)));
            }
            ("merge", _) => self.merge(arguments, &result),
            ("contains", [options, value]) => self.contains(options, value),
            ("split", [separator, whole]) => {
                let separator = self.scope.evaluate(separator).text().map(str::to_owned);
                self.push(whole, Demand { parts: separator.map(|separator| (separator, Box::new(result))), ..text() });
            }
            ("join", [separator, lists @ ..]) => {
                // Old modules read a block whose count is 0 or 1 in this way.
                let item = if separator.text() == Some("") { result } else { Demand::default() };
                lists.iter().for_each(|items| self.push(items, list(item.clone().and(text()))));
            }
            ("regex", [pattern, subject]) => {
                let pattern =
                    self.scope.evaluate(pattern).text().filter(|_| self.mood != Mood::Tolerant).map(str::to_owned);
                self.push(subject, Demand { pattern, ..text() });
            }
            ("templatefile", [path, variables]) => self.template_file(path, variables),
            ("file", [path]) => {
                if self.scope.evaluate(path).pattern().ends_with(".pub") {
                    self.use_file(path, path.span.clone(), Reading::PublicKey);
                }
                self.path_of_file(path);
            }
            (
                "filebase64" | "filebase64sha256" | "filebase64sha512" | "filemd5" | "filesha1" | "filesha256"
                | "filesha512",
                [path],
            ) => {
                // The author has a plan for a missing file.
                if self.mood != Mood::Tolerant {
                    self.use_file(path, path.span.clone(), Reading::Digest);
                }
                self.push(path, text());
            }
            (_, [first, others @ ..]) => {
                let (on_first, on_others) = transfer(name, result);
                self.push(first, on_first);
                others.iter().for_each(|other| self.push(other, on_others.clone()));
            }
            _ => {}
        }
    }

    fn merge(&mut self, maps: &[Expr], result: &Demand) {
        let keys: Vec<Option<Vec<String>>> = maps
            .iter()
            .map(|map| (!result.fields.is_empty()).then(|| self.scope.evaluate(map).keys()).flatten())
            .collect();
        for (map, own_keys) in maps.iter().zip(&keys) {
            let mut demand = Demand { collection: Collection::Map, ..result.clone() };
            if own_keys.is_none() {
                // Another argument supplies these fields, but this one could overwrite them.
                for name in keys.iter().flatten().flatten() {
                    demand.fields.entry(name.clone()).and_modify(|field| field.is_required = false);
                }
            }
            self.push(map, demand);
        }
    }

    fn contains(&mut self, options: &Expr, value: &Expr) {
        let known = self.scope.evaluate(options).item();
        let mut demand = Demand::default();
        let values = match &options.form {
            Form::List(items) => items.iter().filter_map(|item| self.scope.evaluate(item).value().cloned()).collect(),
            _ => known.texts().into_iter().map(Value::from).collect::<Vec<_>>(),
        };
        let values = values.into_iter().filter(|value| !value.is_null() && value != "").collect();
        match self.mood {
            Mood::Asserted => demand.choices = values,
            Mood::Denied => {}
            Mood::Plain | Mood::Tolerant => demand.favourites = values,
        }
        self.push(value, demand);
        self.push(options, list(Demand::default()));
    }

    /// If a part of a file's name is unknown, it must lead to one of the files that exist.
    fn path_of_file(&mut self, path: &Expr) {
        let pattern = self.scope.evaluate(path).pattern();
        let mut demand = Demand { is_key: true, ..text() };
        if let Some((start, end)) = pattern.split_once('*').filter(|_| pattern != "*") {
            let folder = &start[..start.rfind('/').map_or(0, |slash| slash + 1)];
            let rest = end.find('/').map_or("", |slash| &end[slash..]);
            let entries = self.scope.locate(folder).read_dir().into_iter().flatten().flatten();
            let paths = entries.map(|entry| format!("{folder}{}{rest}", entry.file_name().to_string_lossy()));
            let paths: BTreeSet<String> = paths.filter(|path| self.scope.locate(path).is_file()).collect();
            let options = if self.mood == Mood::Tolerant { &mut demand.favourites } else { &mut demand.choices };
            options.extend(
                paths.into_iter().filter(|path| path.starts_with(start) && path.ends_with(end)).map(Value::from),
            );
        }
        self.push(path, demand);
    }

    fn template_file(&mut self, path: &Expr, variables: &Expr) {
        self.path_of_file(path);
        let (path, given) = (self.scope.evaluate(path), self.scope.evaluate(variables));
        let mut demand = Demand { collection: Collection::Map, ..Demand::default() };
        if let Some(template) = self.scope.template_at(&path) {
            let names = self.scope.bind_template(&template, &given);
            self.push(&template, Demand::default());
            self.unbind();
            for name in names.into_iter().rev() {
                let field = self.unbind();
                demand.merge(Demand::with_field(name, field, true));
            }
        }
        self.push(variables, demand);
    }
}
