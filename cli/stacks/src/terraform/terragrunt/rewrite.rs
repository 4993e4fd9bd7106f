//! Edits a configuration file of Terragrunt so that evaluating it runs none of its commands, and reaches no account or state.
//! Lines keep their numbers.
//!
//! Only Terragrunt knows which files and expressions a unit uses. So the expression for each [`Gap`] leaves a mark when it is
//! evaluated, and only the marked gaps get stand-ins.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;
use std::path::{Path, PathBuf};

use drydock_stand_ins::{Need, Shape};
use drydock_terraform::hcl::parse;
use drydock_terraform::quoted;
use hcl_edit::Span as _;
use hcl_edit::expr::{Expression, FuncCall, Traversal, TraversalOperator};
use hcl_edit::structure::{Attribute, Block, Body, Structure};
use hcl_edit::template::{Element, Interpolation};
use hcl_edit::visit::{self, Visit};
use serde_json::Value;

use super::needs::{self, named, unnamed};

use crate::files;

/// In the work folder: the gaps' values, the applied units' outputs by their folders, and the paths of the edited files.
pub(super) const VALUES_FILE: &str = "values.json";
pub(super) const OUTPUTS_FILE: &str = "outputs.json";
pub(super) const EDITED_FILE: &str = "edited.json";
/// In the work folder: a unit without settings, which takes the place of every dependency.
pub(super) const EMPTY_UNIT: &str = "empty/terragrunt.hcl";
/// In the work folder: an empty file for each gap that was evaluated.
pub(super) const MARKS_FOLDER: &str = "marks";

/// Something that the copy can't evaluate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Gap {
    Value {
        source: String,
        need: Need,
        /// The expression gives a string, whatever the need's shape.
        is_text: bool,
    },
    /// The unit is refused if it gets here.
    Fault { line: usize, reason: String },
}

/// What the edits depend on.
pub(super) struct Setting<'a> {
    pub(super) work_folder: &'a Path,
    /// The copies of these two folders.
    pub(super) repository: PathBuf,
    pub(super) unit: PathBuf,
    pub(super) account: &'a str,
    /// The user's variables that `get_env` may read.
    pub(super) environment: &'a BTreeMap<String, String>,
    /// The user's values, by their sources.
    pub(super) values: &'a BTreeMap<String, Value>,
    /// The module's variables. While they aren't known, only its source matters, and the inputs may fail.
    pub(super) variables: Option<&'a Need>,
}

pub(super) struct Edited {
    pub(super) text: String,
    /// By the names of their marks.
    pub(super) gaps: BTreeMap<String, Gap>,
}

pub(super) fn edit(file: &Path, text: &str, setting: &Setting<'_>) -> Edited {
    let new = |locals| Rewriter {
        file,
        text,
        setting,
        locals,
        edits: Vec::new(),
        appendix: String::new(),
        gaps: BTreeMap::new(),
        is_lost: false,
    };
    let mut rewriter = new(BTreeMap::new());
    let (line, reason) = match parse(text) {
        Err(error) => (error.location().line(), error.message().to_owned()),
        Ok(body) => {
            // The first walk learns what each local is used for.
            rewriter.file_body(&body);
            rewriter = new(rewriter.locals);
            rewriter.file_body(&body);
            let text = rewriter.take(0..text.len()) + &rewriter.appendix;
            if !rewriter.is_lost {
                return Edited { text, gaps: rewriter.gaps };
            }
            (1, "a setting can't be located".to_owned())
        }
    };
    let mut rewriter = new(BTreeMap::new());
    let mark = rewriter.fault(line, reason);
    Edited { text: format!("locals {{ fault = {mark} }}\n"), gaps: rewriter.gaps }
}

/// An expression for the absolute form of a path, which Terragrunt takes to be relative to the unit.
fn absolute(path: &str) -> String {
    format!(
        r#"[for path in [{path}] : abspath(substr(path, 0, 1) == "/" ? path : "${{get_terragrunt_dir()}}/${{path}}")][0]"#
    )
}

fn quoted_path(path: &Path) -> String {
    quoted(&path.to_string_lossy())
}

struct Rewriter<'a> {
    file: &'a Path,
    text: &'a str,
    setting: &'a Setting<'a>,
    /// What the file does with each of its locals.
    locals: BTreeMap<String, Need>,
    edits: Vec<(Range<usize>, String)>,
    /// Blocks that have more lines than those that they replace.
    appendix: String,
    gaps: BTreeMap<String, Gap>,
    /// The parser gave no position for a part that must be edited.
    is_lost: bool,
}

impl Visit for Rewriter<'_> {
    fn visit_expr(&mut self, node: &Expression) {
        self.expression(node, Need::default());
    }

    fn visit_interpolation(&mut self, node: &Interpolation) {
        self.expression(&node.expr, unnamed(Shape::Text));
    }
}

impl Rewriter<'_> {
    fn located(&mut self, span: Option<Range<usize>>) -> Range<usize> {
        let span = span.filter(|span| self.text.get(span.clone()).is_some());
        self.is_lost |= span.is_none();
        span.unwrap_or_default()
    }

    fn line(&self, offset: usize) -> usize {
        1 + self.text[..offset].matches('\n').count()
    }

    /// A part of the text with the edits inside it, which are used up.
    fn take(&mut self, span: Range<usize>) -> String {
        let is_inside = |(inner, _): &mut (Range<usize>, String)| span.start <= inner.start && inner.end <= span.end;
        let mut edits: Vec<_> = self.edits.extract_if(.., is_inside).collect();
        edits.sort_by_key(|(inner, _)| inner.start);
        edits.push((span.end..span.end, String::new()));
        let mut result = String::new();
        let mut start = span.start;
        for (inner, replacement) in edits {
            let kept = self.text.get(start..inner.start);
            self.is_lost |= kept.is_none();
            result += kept.unwrap_or_default();
            result += &replacement;
            start = inner.end;
        }
        result
    }

    /// Replaces a part and the edits inside it. An expression is put in parentheses, where it may have the missing line ends.
    fn replace(&mut self, span: Range<usize>, text: &str, is_expression: bool) {
        self.take(span.clone());
        let missing = self.text[span.clone()].matches('\n').count().saturating_sub(text.matches('\n').count());
        let text = format!("{text}{}", "\n".repeat(missing));
        self.edits.push((span, if is_expression { format!("({text})") } else { text }));
    }

    fn work_path(&self, name: &str) -> String {
        quoted_path(&self.setting.work_folder.join(name))
    }

    fn document(&self, name: &str) -> String {
        format!("jsondecode(file({}))", self.work_path(name))
    }

    fn mark(&self, name: &str) -> String {
        format!(r#"run_cmd("--terragrunt-quiet", "touch", {})"#, self.work_path(&format!("{MARKS_FOLDER}/{name}")))
    }

    fn fault(&mut self, line: usize, reason: String) -> String {
        let name = files::digest(&(self.file, line));
        self.gaps.insert(name.clone(), Gap::Fault { line, reason });
        self.mark(&name)
    }

    /// The expression for a value that must be invented.
    fn gap(&mut self, source: String, mut need: Need, is_text: bool) -> String {
        let name = files::digest(&(self.file, &source));
        if is_text {
            need = needs::as_text(need);
        }
        if let Some(Gap::Value { need: earlier, .. }) = self.gaps.remove(&name) {
            need.merge(&earlier);
        }
        self.gaps.insert(name.clone(), Gap::Value { source, need, is_text });
        format!("[{}, {}[{}]][1]", self.mark(&name), self.document(VALUES_FILE), quoted(&name))
    }

    /// Keeps only the settings that decide on the module and its inputs.
    fn file_body(&mut self, body: &Body) {
        let has_values = files::has_ending(self.file, &[".values.hcl"]);
        let knows_module = self.setting.variables.is_some();
        for structure in body {
            match structure {
                Structure::Attribute(attribute) => match (attribute.key.as_str(), self.setting.variables) {
                    ("inputs", Some(variables)) => self.expression(&attribute.value, variables.clone()),
                    ("inputs", None) => self.wrap(attribute, |_, value| format!("try({value}, {{}})")),
                    ("generate", Some(_)) => self.visit_attr(attribute),
                    _ if has_values => self.visit_attr(attribute),
                    _ => self.remove(structure),
                },
                Structure::Block(block) => match block.ident.as_str() {
                    "locals" => self.locals(block),
                    "include" => self.include(block),
                    "dependency" => self.dependency(block),
                    "terraform" => self.terraform(block),
                    "feature" => self.visit_block(block),
                    "generate" if knows_module => self.visit_block(block),
                    _ => self.remove(structure),
                },
            }
        }
    }

    fn remove(&mut self, structure: &Structure) {
        let span = self.located(structure.span());
        self.replace(span, "", false);
    }

    /// An argument's value with its edits.
    fn value(&mut self, attribute: &Attribute) -> (Range<usize>, String) {
        self.visit_expr(&attribute.value);
        let span = self.located(attribute.value.span());
        (span.clone(), self.take(span))
    }

    fn wrap(&mut self, attribute: &Attribute, wrapper: impl FnOnce(&mut Self, &str) -> String) {
        let (span, value) = self.value(attribute);
        let wrapped = wrapper(self, &value);
        self.replace(span, &wrapped, true);
    }

    fn locals(&mut self, block: &Block) {
        for attribute in block.body.attributes() {
            let name = attribute.key.as_str();
            let need = self.locals.get(name).cloned().unwrap_or_default();
            self.expression(&attribute.value, named(name, need));
        }
    }

    fn terraform(&mut self, block: &Block) {
        for structure in &block.body {
            match structure {
                Structure::Attribute(source) if source.has_key("source") => self.visit_attr(source),
                Structure::Block(arguments) if arguments.has_ident("extra_arguments") => self.visit_block(arguments),
                _ => self.remove(structure),
            }
        }
    }

    fn include(&mut self, block: &Block) {
        let start = self.located(block.span()).start;
        for attribute in block.body.attributes() {
            if attribute.has_key("path") {
                self.wrap(attribute, |this, path| this.guarded(path, start));
            } else {
                self.visit_attr(attribute);
            }
        }
    }

    /// Keeps Terragrunt from loading a configuration that hasn't been edited.
    fn guarded(&mut self, path: &str, offset: usize) -> String {
        let reason = "this loads a file that can't be isolated. Only the repository's own .hcl files can be".to_owned();
        let mark = self.fault(self.line(offset), reason);
        let is_safe = format!("contains({}, path) || !fileexists(path)", self.document(EDITED_FILE));
        let (path, empty) = (absolute(path), self.work_path(EMPTY_UNIT));
        format!("[for path in [{path}] : try([for safe in [path] : safe if {is_safe}][0], [{mark}, {empty}][1])][0]")
    }

    /// Gives a dependency the outputs of its applied unit, or else its mock outputs. A mock that is null or that the user has
    /// replaced is left out, and so becomes a gap.
    fn dependency(&mut self, block: &Block) {
        let name = block.labels.first().map_or("", |label| label.as_str());
        let mut setting = |key| block.body.get_attribute(key).map(|attribute| self.value(attribute).1);
        let path = absolute(&setting("config_path").unwrap_or_else(|| quoted("")));
        let mocks = setting("mock_outputs").unwrap_or_else(|| "{}".to_owned());
        let prefix = format!("dependency.{name}.outputs.");
        let set = self.setting.values.keys().filter_map(|source| source.strip_prefix(&prefix)?.split('.').next());
        let set = set.map(quoted).collect::<Vec<_>>().join(", ");
        let mocks = format!(
            "{{ for name, mock in merge({mocks}) : name => mock if mock != null && !contains([{set}], name) }}"
        );
        let folder = format!(r#"trimsuffix({path}, "/terragrunt.hcl")"#);
        let applied = format!("try({}[{folder}], {{}})", self.document(OUTPUTS_FILE));
        let (label, empty) = (quoted(name), self.work_path(EMPTY_UNIT));
        let settings = format!("config_path = {empty}\nskip_outputs = true\nmock_outputs = merge({mocks}, {applied})");
        let span = self.located(block.span());
        self.replace(span, "", false);
        let _ = write!(self.appendix, "\ndependency {label} {{\n{settings}\n}}\n");
    }

    fn expression(&mut self, expression: &Expression, need: Need) {
        match expression {
            Expression::Array(items) => items.iter().for_each(|item| self.expression(item, needs::of_item(&need))),
            Expression::Object(fields) => {
                for (key, value) in fields {
                    self.visit_object_key(key);
                    let need = needs::key_name(key).map(|name| needs::of_field(&need, name));
                    self.expression(value.expr(), need.unwrap_or_default());
                }
            }
            Expression::StringTemplate(template) => match template.as_single_element() {
                Some(Element::Interpolation(whole)) => self.expression(&whole.expr, need),
                _ => self.visit_string_template(template),
            },
            Expression::Parenthesis(inner) => self.expression(inner.inner(), need),
            Expression::Conditional(choice) => {
                self.expression(&choice.cond_expr, unnamed(Shape::Bool));
                self.expression(&choice.true_expr, need.clone());
                self.expression(&choice.false_expr, need);
            }
            Expression::FuncCall(call) => self.call(call, need),
            Expression::Traversal(traversal) => self.traversal(traversal, need),
            _ => visit::visit_expr(self, expression),
        }
    }

    fn traversal(&mut self, traversal: &Traversal, need: Need) {
        let steps: Vec<&TraversalOperator> = traversal.operators.iter().map(|step| step.value()).collect();
        for step in &steps {
            self.visit_traversal_operator(step);
        }
        let base = traversal.expr.as_variable().map(|name| name.as_str());
        let names: Vec<_> = [base].into_iter().chain(steps.iter().map(|step| needs::step_name(step))).collect();
        // The dependency may belong to a configuration that this one has read.
        let output = names.windows(4).enumerate().find_map(|(index, names)| match *names {
            [Some("dependency"), Some(unit), Some("outputs"), Some(output)] => Some((index + 2, unit, output)),
            _ => None,
        });
        if let Some((last, unit, output)) = output {
            self.visit_expr(&traversal.expr);
            let mut need = named(output, needs::before_steps(&steps[last + 1..], need));
            need.names.push(format!("{unit}_{output}"));
            let span = self.located(traversal.expr.span()).start..self.located(traversal.operators[last].span()).end;
            let original = self.take(span.clone());
            let gap = self.gap(format!("dependency.{unit}.outputs.{output}"), need, false);
            self.replace(span, &format!("try({original}, {gap})"), true);
        } else if let [Some("local"), Some(name), ..] = *names {
            self.locals.entry(name.to_owned()).or_default().merge(&needs::before_steps(&steps[1..], need));
        } else {
            self.expression(&traversal.expr, needs::before_steps(&steps, need));
        }
    }

    fn call(&mut self, call: &FuncCall, need: Need) {
        let function = call.name.name.as_str();
        let first = call.args.get(0).and_then(Expression::as_str);
        for (position, argument) in call.args.iter().enumerate() {
            self.expression(argument, needs::of_argument(function, position, first, &need));
        }
        let Setting { repository, unit, account, .. } = self.setting;
        let from_root = unit.strip_prefix(repository).unwrap_or(unit);
        let purpose = need.names.first().cloned().unwrap_or_else(|| "result".to_owned());
        let text = match function {
            "get_aws_account_id" | "get_aws_caller_identity_user_id" => quoted(account),
            "get_aws_caller_identity_arn" => quoted(&format!("arn:aws:iam::{account}:root")),
            "get_repo_root" => quoted_path(repository),
            "get_path_from_repo_root" | "get_path_to_repo_root" if unit == repository => quoted("."),
            "get_path_from_repo_root" => quoted_path(from_root),
            "get_path_to_repo_root" => quoted_path(&from_root.iter().map(|_| "..").collect::<PathBuf>()),
            "get_terraform_command" => quoted("apply"),
            // Terragrunt would fetch the source to answer this. Terraform's paths are relative to that folder anyway.
            "get_working_dir" => quoted("."),
            "get_env" => match self.variable(first, call.args.iter().nth(1), &purpose, need) {
                Some(text) => text,
                None => return,
            },
            "run_cmd" => self.gap(format!("run_cmd.{purpose}"), need, true),
            "sops_decrypt_file" => self.decrypted(call, &purpose),
            "read_terragrunt_config" => {
                let (start, arguments) = self.arguments(call);
                let path = self.guarded("arguments[0]", start);
                let default = if call.args.len() > 1 { ", arguments[1]" } else { "" };
                format!("[for arguments in [{arguments}] : read_terragrunt_config({path}{default})][0]")
            }
            _ if function.starts_with("get_aws_") => self.gap(function.to_owned(), need, true),
            _ => return,
        };
        let span = self.located(call.span());
        self.replace(span, &text, true);
    }

    /// Where a call begins, and a list of its edited arguments.
    fn arguments(&mut self, call: &FuncCall) -> (usize, String) {
        let span = self.located(call.span());
        let text = self.take(span.clone());
        let inside = text.split_once('(').and_then(|(_, rest)| rest.strip_suffix(')'));
        self.is_lost |= inside.is_none();
        (span.start, format!("[{}]", inside.unwrap_or_default()))
    }

    /// `None` if the call's own default applies.
    fn variable(
        &mut self,
        name: Option<&str>,
        default: Option<&Expression>,
        purpose: &str,
        need: Need,
    ) -> Option<String> {
        let value = name.and_then(|name| self.setting.environment.get(name));
        let name = name.unwrap_or(purpose);
        let source = format!("env.{name}");
        match value {
            _ if self.setting.values.contains_key(&source) => Some(self.gap(source, need, true)),
            Some(value) => Some(quoted(value)),
            None => match default.map(Expression::as_str) {
                None => Some(self.gap(source, named(name, need), true)),
                // A pipeline may set another value, so the default is listed as a guess.
                Some(Some(text)) if !name.starts_with("AWS_") => {
                    Some(self.gap(source, unnamed(Shape::OneOf(vec![text.into()])), false))
                }
                Some(_) => None,
            },
        }
    }

    /// SOPS leaves a document's keys readable, so only its values are replaced. JSON also suits `yamldecode`.
    fn decrypted(&mut self, call: &FuncCall, purpose: &str) -> String {
        let source = format!("sops.{purpose}");
        let is_document = self.setting.values.get(&source).is_some_and(Value::is_object);
        let secret = self.gap(source, named("secret", Need::default()), true);
        if is_document {
            return secret;
        }
        let mut text = format!("file({})", absolute(&format!("{}[0]", self.arguments(call).1)));
        for (kind, value) in [("(int|float)", "\"1\""), ("bool", "\"false\""), ("[a-z]+", &secret)] {
            text = format!(r#"replace({text}, "/ENC\\[[^]]*type:{kind}\\]/", {value})"#);
        }
        let document = r#"jsonencode({ for name, value in yamldecode(text) : name => value if name != "sops" })"#;
        format!("[for text in [{text}] : try({document}, text)][0]")
    }
}
