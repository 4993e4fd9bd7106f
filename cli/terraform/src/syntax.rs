//! The tree into which both of Terraform's syntaxes are read, and the reader of HCL.

use std::ops::Range;

use hcl_edit::Span as _;
use hcl_edit::expr::{BinaryOperator, Expression, ObjectKey, Traversal, TraversalOperator, UnaryOperator};
use hcl_edit::structure::{Body, Structure};
use hcl_edit::template::{Directive, Element, Template};
use serde_json::Value;

use crate::json;

/// Offsets in a module, whose files are counted one after the other.
pub(crate) type Span = Range<usize>;

/// The name of the call that stands for `...` after a function's last argument.
pub(crate) const EXPANSION: &str = "...";
/// The name of the call that stands for a long chain of operators. Only Terraform computes its value.
const LONG_CHAIN: &str = "(chain)";

/// A file can't be parsed.
#[derive(Debug, thiserror::Error)]
#[error("{file}:{line}: {message}")]
pub struct SyntaxError {
    /// The file's name.
    pub file: String,
    /// Counted from 1.
    pub line: usize,
    /// The parser's words.
    pub message: String,
}

/// A block, an argument or a whole file.
#[derive(Debug, Clone, Default)]
pub struct Node {
    /// A block's type, or an argument's name.
    pub name: String,
    /// Without their quotes.
    pub labels: Vec<String>,
    pub(crate) span: Span,
    /// Only an argument has a value.
    pub(crate) value: Option<Expr>,
    /// Includes the value's quotes and parentheses.
    pub(crate) value_span: Span,
    /// The arguments and blocks inside it.
    pub children: Vec<Node>,
}

impl Node {
    /// Reads a file in the syntax that its name calls for. Unlike a [`crate::Module`], it keeps every block.
    ///
    /// # Errors
    /// The file can't be parsed.
    pub fn read(file: &str, text: &str) -> Result<Self, SyntaxError> {
        let children = if file.ends_with(".json") { json::parse(file, text, 0)?.0 } else { parse_hcl(file, text, 0)? };
        Ok(Self { children, ..Self::default() })
    }

    /// The blocks inside it that have this type.
    pub fn blocks<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Self> {
        self.children.iter().filter(move |child| child.name == kind && child.value.is_none())
    }

    pub(crate) fn child(&self, name: &str) -> Option<&Self> {
        self.children.iter().find(|child| child.name == name)
    }

    /// The value of an argument inside it.
    #[must_use]
    pub fn argument(&self, name: &str) -> Option<&Expr> {
        self.child(name)?.value.as_ref()
    }

    /// Empty if it has no such label.
    pub fn label(&self, index: usize) -> &str {
        self.labels.get(index).map_or("", String::as_str)
    }

    /// The name of an argument or of a nested block, which may be dynamic.
    pub(crate) fn setting(&self) -> &str {
        if self.name == "dynamic" && !self.labels.is_empty() { self.label(0) } else { &self.name }
    }

    /// Whether it has a `count` or a `for_each`.
    #[must_use]
    pub fn is_repeated(&self) -> bool {
        self.argument("count").is_some() || self.argument("for_each").is_some()
    }

    /// The name by which a dynamic block's content refers to the current item.
    pub(crate) fn iterator(&self) -> String {
        let chosen = self.argument("iterator").and_then(|name| name.names().into_iter().next());
        chosen.unwrap_or_else(|| self.label(0).to_owned())
    }

    /// Visits every expression, at every depth.
    pub(crate) fn visit(&self, visitor: &mut impl FnMut(&Expr)) {
        if let Some(value) = &self.value {
            value.visit(visitor);
        }
        self.children.iter().for_each(|child| child.visit(visitor));
    }
}

/// An expression.
#[derive(Debug, Clone)]
pub struct Expr {
    pub(crate) span: Span,
    pub(crate) form: Form,
}

#[derive(Debug, Clone)]
pub(crate) enum Form {
    Literal(Value),
    Name(String),
    List(Vec<Expr>),
    Object(Vec<(Expr, Expr)>),
    /// The parts of a string.
    Template(Vec<Expr>),
    Path(Box<Expr>, Vec<Step>),
    Call(String, Vec<Expr>),
    Conditional(Box<[Expr; 3]>),
    Not(Box<Expr>),
    Binary(BinaryOperator, Box<[Expr; 2]>),
    For(Box<For>),
}

#[derive(Debug, Clone)]
pub(crate) enum Step {
    /// A name, and the offset at which it ends.
    Field(String, usize),
    Index(Expr),
    /// The later steps apply to each item.
    Splat,
}

#[derive(Debug, Clone)]
pub(crate) struct For {
    /// Empty if the loop doesn't name it.
    pub(crate) key_name: String,
    pub(crate) value_name: String,
    pub(crate) collection: Expr,
    pub(crate) key: Option<Expr>,
    pub(crate) value: Expr,
    pub(crate) condition: Option<Expr>,
    pub(crate) is_grouped: bool,
}

/// The start of a path, if it could name something in the module.
pub(crate) struct Reference<'a> {
    /// Such as `var.name` or `data.aws_vpc.main`.
    pub(crate) address: String,
    pub(crate) span: Span,
    pub(crate) rest: &'a [Step],
}

impl<'a> Reference<'a> {
    pub(crate) fn of(base: &Expr, steps: &'a [Step]) -> Option<Self> {
        let Form::Name(root) = &base.form else { return None };
        let (named, rest) = steps.split_at_checked(address_length(root) - 1)?;
        let mut reference = Self { address: root.clone(), span: base.span.clone(), rest };
        for step in named {
            let Step::Field(name, end) = step else { return None };
            reference.address.push('.');
            reference.address.push_str(name);
            reference.span.end = *end;
        }
        Some(reference)
    }
}

/// The number of names in an address that begins with this one.
pub(crate) fn address_length(root: &str) -> usize {
    if matches!(root, "data" | "ephemeral" | "action") { 3 } else { 2 }
}

impl Expr {
    /// The string, if it is a plain one.
    #[must_use]
    pub fn text(&self) -> Option<&str> {
        if let Form::Literal(Value::String(text)) = &self.form { Some(text) } else { None }
    }

    /// The value of a field, if this is an object.
    pub(crate) fn field(&self, name: &str) -> Option<&Self> {
        let Form::Object(fields) = &self.form else { return None };
        fields.iter().find(|(key, _)| key.text() == Some(name)).map(|(_, value)| value)
    }

    pub(crate) fn reference(&self) -> Option<Reference<'_>> {
        if let Form::Path(base, steps) = &self.form { Reference::of(base, steps) } else { None }
    }

    /// The names in an address, without its keys. JSON and old configurations put addresses in quotes.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        match &self.form {
            Form::Name(name) => vec![name.clone()],
            Form::Path(base, steps) => {
                let fields =
                    steps.iter().filter_map(|step| if let Step::Field(name, _) = step { Some(name) } else { None });
                base.names().into_iter().chain(fields.cloned()).collect()
            }
            Form::Literal(Value::String(text)) => parse_expression(text)
                .filter(|inner| inner.text().is_none())
                .map_or_else(Vec::new, |inner| inner.names()),
            _ => Vec::new(),
        }
    }

    pub(crate) fn parts(&self) -> Vec<&Self> {
        match &self.form {
            Form::Literal(_) | Form::Name(_) => Vec::new(),
            Form::List(parts) | Form::Template(parts) | Form::Call(_, parts) => parts.iter().collect(),
            Form::Object(fields) => fields.iter().flat_map(|(key, value)| [key, value]).collect(),
            Form::Path(base, steps) => {
                let keys = steps.iter().filter_map(|step| if let Step::Index(key) = step { Some(key) } else { None });
                keys.chain([&**base]).collect()
            }
            Form::Conditional(parts) => parts.iter().collect(),
            Form::Not(inner) => vec![inner],
            Form::Binary(_, sides) => sides.iter().collect(),
            Form::For(each) => {
                [&each.collection, &each.value].into_iter().chain(&each.key).chain(&each.condition).collect()
            }
        }
    }

    pub(crate) fn visit(&self, visitor: &mut impl FnMut(&Self)) {
        visitor(self);
        self.parts().into_iter().for_each(|part| part.visit(visitor));
    }
}

/// `base` is the offset of the file in its module.
pub(crate) fn parse_hcl(file: &str, text: &str, base: usize) -> Result<Vec<Node>, SyntaxError> {
    let error = |line, message: &str| SyntaxError { file: file.to_owned(), line, message: message.to_owned() };
    let body = crate::hcl::parse(text).map_err(|fault| {
        let index = text.bytes().take(fault.location().offset()).filter(|byte| *byte == b'\n').count();
        let cause = text.lines().nth(index).and_then(hidden_cause);
        error(
            index + 1,
            &cause.map_or_else(|| fault.message().to_owned(), |cause| format!("{}: {cause}", fault.message())),
        )
    })?;
    Converter { text, place: &|offset| base + offset }.body(&body).ok_or_else(|| error(1, "a setting can't be located"))
}

/// A likely cause of a syntax error that an editor doesn't show.
fn hidden_cause(line: &str) -> Option<String> {
    if line.contains('\r') {
        return Some("the lines end with CR alone, which Terraform refuses too: save the file with LF".to_owned());
    }
    let is_hidden = |letter: &char| {
        (letter.is_whitespace() && !letter.is_ascii()) || matches!(letter, '\u{200b}'..='\u{200f}' | '\u{feff}')
    };
    line.chars()
        .find(is_hidden)
        .map(|letter| format!("the line has the invisible character U+{:04X}", u32::from(letter)))
}

pub(crate) fn parse_expression(text: &str) -> Option<Expr> {
    Some(Converter { text: text.trim(), place: &|_| 0 }.expression(&hcl_edit::parser::parse_expr(text.trim()).ok()?))
}

/// `place` turns an offset in the text into one in the module.
pub(crate) fn parse_template(text: &str, place: &dyn Fn(usize) -> usize) -> Option<Expr> {
    let template = crate::hcl::parse_template(text).ok()?;
    Some(Converter { text, place }.template(&template, place(0)..place(text.len())))
}

struct Converter<'a> {
    text: &'a str,
    place: &'a dyn Fn(usize) -> usize,
}

impl Converter<'_> {
    fn span(&self, span: Option<Span>) -> Span {
        span.map_or(0..0, |span| (self.place)(span.start)..(self.place)(span.end))
    }

    /// `None` if the parser gives no position for a part, which then couldn't be left out.
    fn body(&self, body: &Body) -> Option<Vec<Node>> {
        let nodes = body.iter().map(|structure| {
            let mut node = Node { span: self.span(Some(structure.span()?)), ..Node::default() };
            match structure {
                Structure::Attribute(attribute) => {
                    // The rules need the name that Terraform sees, even if it was changed for the parser.
                    node.name = self.text.get(attribute.key.span()?)?.to_owned();
                    node.value = Some(self.expression(&attribute.value));
                    node.value_span = self.span(Some(attribute.value.span()?));
                }
                Structure::Block(block) => {
                    node.name = self.text.get(block.ident.span()?)?.to_owned();
                    node.labels = block.labels.iter().map(|label| label.as_str().to_owned()).collect();
                    node.children = self.body(&block.body)?;
                }
            }
            Some(node)
        });
        nodes.collect()
    }

    fn expression(&self, expression: &Expression) -> Expr {
        let span = self.span(expression.span());
        let form = match expression {
            Expression::Null(_) => Form::Literal(Value::Null),
            Expression::Bool(value) => Form::Literal((*value.value()).into()),
            Expression::Number(number) => {
                Form::Literal(number.as_i64().map_or_else(|| number.as_f64().into(), Value::from))
            }
            Expression::String(text) => Form::Literal(text.as_str().into()),
            Expression::Array(items) => Form::List(items.iter().map(|item| self.expression(item)).collect()),
            Expression::Object(fields) => {
                Form::Object(fields.iter().map(|(key, value)| (self.key(key), self.expression(value.expr()))).collect())
            }
            Expression::StringTemplate(template) => return self.template(template, span),
            Expression::HeredocTemplate(heredoc) => return self.template(&heredoc.template, span),
            Expression::Parenthesis(inner) => return self.expression(inner.inner()),
            Expression::Variable(name) => Form::Name(name.as_str().to_owned()),
            Expression::Conditional(choice) => {
                let parts =
                    [&choice.cond_expr, &choice.true_expr, &choice.false_expr].map(|part| self.expression(part));
                if crate::hcl::is_long_chain(self.text, choice) {
                    Form::Call(LONG_CHAIN.to_owned(), parts.into())
                } else {
                    Form::Conditional(Box::new(parts))
                }
            }
            Expression::FuncCall(call) => {
                let mut arguments: Vec<Expr> = call.args.iter().map(|argument| self.expression(argument)).collect();
                if let Some(last) = arguments.pop_if(|_| call.args.expand_final()) {
                    arguments
                        .push(Expr { span: last.span.clone(), form: Form::Call(EXPANSION.to_owned(), vec![last]) });
                }
                Form::Call(call.name.name.as_str().to_owned(), arguments)
            }
            Expression::Traversal(traversal) => self.path(traversal, &span),
            Expression::UnaryOp(operation) => {
                let operand = self.expression(&operation.expr);
                if *operation.operator.value() == UnaryOperator::Not {
                    Form::Not(Box::new(operand))
                } else {
                    let zero = Expr { span: span.clone(), form: Form::Literal(0.into()) };
                    Form::Binary(BinaryOperator::Minus, Box::new([zero, operand]))
                }
            }
            Expression::BinaryOp(operation) => Form::Binary(
                *operation.operator.value(),
                Box::new([&operation.lhs_expr, &operation.rhs_expr].map(|side| self.expression(side))),
            ),
            Expression::ForExpr(each) => Form::For(Box::new(For {
                key_name: each.intro.key_var.as_ref().map_or("", |name| name.as_str()).to_owned(),
                value_name: each.intro.value_var.as_str().to_owned(),
                collection: self.expression(&each.intro.collection_expr),
                key: each.key_expr.as_ref().map(|key| self.expression(key)),
                value: self.expression(&each.value_expr),
                condition: each.cond.as_ref().map(|condition| self.expression(&condition.expr)),
                is_grouped: each.grouping,
            })),
        };
        Expr { span, form }
    }

    fn key(&self, key: &ObjectKey) -> Expr {
        // The name comes from the text, because a repeated key was changed for the parser.
        let written = key.span().and_then(|span| self.text.get(span)).map(|written| written.trim_matches('"'));
        match (key, written) {
            (ObjectKey::Ident(name), _) => {
                Expr { span: self.span(name.span()), form: Form::Literal(written.unwrap_or(name.as_str()).into()) }
            }
            (ObjectKey::Expression(Expression::String(name)), Some(written)) if written.len() == name.len() => {
                Expr { span: self.span(name.span()), form: Form::Literal(written.into()) }
            }
            (ObjectKey::Expression(key), _) => self.expression(key),
        }
    }

    fn path(&self, traversal: &Traversal, span: &Span) -> Form {
        let mut base = self.expression(&traversal.expr);
        let mut steps = Vec::new();
        let mut is_in_old_splat = false;
        for operator in &traversal.operators {
            let step = match operator.value() {
                TraversalOperator::GetAttr(name) => {
                    Step::Field(name.as_str().to_owned(), self.span(operator.span()).end)
                }
                TraversalOperator::LegacyIndex(index) => {
                    Step::Index(Expr { span: 0..0, form: Form::Literal((*index.value()).into()) })
                }
                TraversalOperator::FullSplat(_) => Step::Splat,
                TraversalOperator::AttrSplat(_) => {
                    is_in_old_splat = true;
                    Step::Splat
                }
                TraversalOperator::Index(key) => {
                    // In `a.*.b[0]`, the index applies to the whole list.
                    if std::mem::take(&mut is_in_old_splat) {
                        base =
                            Expr { span: span.clone(), form: Form::Path(Box::new(base), std::mem::take(&mut steps)) };
                    }
                    Step::Index(self.expression(key))
                }
            };
            steps.push(step);
        }
        Form::Path(Box::new(base), steps)
    }

    fn template(&self, template: &Template, span: Span) -> Expr {
        let mut parts: Vec<Expr> = template.iter().map(|element| self.element(element)).collect();
        // A lone interpolation keeps the type of its value.
        match parts.pop_if(|_| template.as_single_element().is_some_and(|element| !element.is_directive())) {
            Some(Expr { form: form @ Form::Literal(_), .. }) => Expr { span, form },
            Some(only) => only,
            None => Expr { span, form: Form::Template(parts) },
        }
    }

    fn element(&self, element: &Element) -> Expr {
        let span = self.span(element.span());
        let form = match element {
            Element::Literal(text) => Form::Literal(text.as_str().into()),
            Element::Interpolation(interpolation) => return self.expression(&interpolation.expr),
            Element::Directive(directive) => match &**directive {
                Directive::If(choice) => {
                    let nothing = Template::new();
                    let otherwise = choice.else_expr.as_ref().map_or(&nothing, |branch| &branch.template);
                    Form::Conditional(Box::new([
                        self.expression(&choice.if_expr.cond_expr),
                        self.template(&choice.if_expr.template, span.clone()),
                        self.template(otherwise, span.clone()),
                    ]))
                }
                Directive::For(each) => Form::For(Box::new(For {
                    key_name: each.for_expr.key_var.as_ref().map_or("", |name| name.as_str()).to_owned(),
                    value_name: each.for_expr.value_var.as_str().to_owned(),
                    collection: self.expression(&each.for_expr.collection_expr),
                    key: None,
                    value: self.template(&each.for_expr.template, span.clone()),
                    condition: None,
                    is_grouped: false,
                })),
            },
        };
        Expr { span, form }
    }
}
