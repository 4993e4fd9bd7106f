//! The parser refuses more than 128 operators in a row, which Terraform accepts. Two neighbouring operators are therefore turned into the
//! `?` and the `:` of a conditional, whose three parts are counted separately. Every operand keeps its place and its references.

use std::ops::Range;

use hcl_edit::Span as _;
use hcl_edit::expr::Conditional;
use hcl_edit::parser::parse_expr;

/// The longer ones come first.
const OPERATORS: [&str; 13] = ["||", "&&", "==", "!=", "<=", ">=", "<", ">", "+", "-", "*", "/", "%"];
/// A chain is cut this many signs before its excess, so that an enclosing chain has room too.
const SIGNS_BACK: usize = 64;
/// Signs inside one operand, as in `f("a-b/c")`. An operand with more isn't chosen.
const INNER_SIGNS_MAX: usize = 16;

/// Whether a conditional only stands for a long chain of operators, whose value is then unknown. `text` is the text as it was written.
pub(crate) fn is_long_chain(text: &str, choice: &Conditional) -> bool {
    let gap =
        choice.cond_expr.span().zip(choice.true_expr.span()).and_then(|(left, right)| text.get(left.end..right.start));
    gap.is_some_and(|gap| !gap.contains('?'))
}

fn operator_at(text: &str, offset: usize) -> Option<Range<usize>> {
    let (before, rest) = text.split_at_checked(offset)?;
    let operator = OPERATORS.iter().find(|operator| rest.starts_with(**operator))?;
    let is_in_name = || {
        let word =
            &before[before.trim_end_matches(|letter: char| letter.is_alphanumeric() || "_-".contains(letter)).len()..];
        word.contains(|letter: char| letter.is_alphabetic() || letter == '_')
    };
    (*operator != "-" || !is_in_name()).then_some(offset..offset + operator.len())
}

/// The texts that may have cut the chain whose excess is at this offset. A sign can be part of a string, so only the parser can tell.
pub(super) fn cuts(text: &str, offset: usize) -> impl Iterator<Item = String> {
    let end = if operator_at(text, offset).is_some() { offset } else { 0 };
    let mut signs: Vec<Range<usize>> = (0..end).rev().filter_map(|at| operator_at(text, at)).take(SIGNS_BACK).collect();
    signs.reverse();
    (0..signs.len()).filter_map(move |index| {
        let first = &signs[index];
        let has_one_operand = |second: &&Range<usize>| {
            text.get(first.end..second.start).is_some_and(|one| parse_expr(&format!("({one})")).is_ok())
        };
        let second = signs[index + 1..].iter().take(INNER_SIGNS_MAX).find(has_one_operand)?;
        let mut cut = text.to_owned();
        for (place, sign) in [(first, '?'), (second, ':')] {
            cut.replace_range(place.clone(), &format!("{sign:<width$}", width = place.len()));
        }
        Some(cut)
    })
}
