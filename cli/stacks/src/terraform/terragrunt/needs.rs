//! Works out the form of a value that must be invented, from the type of the variable or the function that receives it.

use drydock_stand_ins::{Need, Shape};
use hcl_edit::expr::{Expression, ObjectKey, TraversalOperator};

pub(super) fn unnamed(shape: Shape) -> Need {
    Need { names: Vec::new(), shape }
}

/// Puts a name before the others.
pub(super) fn named(name: &str, mut need: Need) -> Need {
    need.names.retain(|other| other != name);
    need.names.insert(0, name.to_owned());
    need
}

fn list_of(item: Need, length_min: usize) -> Need {
    Need { names: item.names.clone(), shape: Shape::List { item: Box::new(item), length_min } }
}

pub(super) fn key_name(key: &ObjectKey) -> Option<&str> {
    match key {
        ObjectKey::Ident(name) => Some(name.as_str()),
        ObjectKey::Expression(name) => name.as_str(),
    }
}

/// The need of a variable or a field of this type. Optional fields are left out, because nothing has to be invented for them.
pub(super) fn of_type(name: &str, declared: &Expression) -> Need {
    let call = declared.as_func_call().and_then(|call| Some((call.name.name.as_str(), call.args.get(0)?)));
    let shape = match (declared.as_variable().map(|word| word.as_str()), call) {
        (Some("string"), _) => Shape::Text,
        (Some("number"), _) => Shape::Number,
        (Some("bool"), _) => Shape::Bool,
        (_, Some(("list" | "set", item))) => list_of(of_type(name, item), 0).shape,
        (_, Some(("map", item))) => Shape::Map(Box::new(of_type(name, item))),
        (_, Some(("object", Expression::Object(fields)))) => {
            let is_optional =
                |field: &Expression| field.as_func_call().is_some_and(|call| call.name.name.as_str() == "optional");
            let required = fields.iter().filter(|(_, field)| !is_optional(field.expr()));
            let fields = required.filter_map(|(key, field)| Some((key_name(key)?, field.expr())));
            Shape::Object(fields.map(|(name, field)| (name.to_owned(), of_type(name, field))).collect())
        }
        _ => Shape::Any,
    };
    named(name, unnamed(shape))
}

/// The need of an item of a list.
pub(super) fn of_item(list: &Need) -> Need {
    let shape = if let Shape::List { item, .. } = &list.shape { item.shape.clone() } else { Shape::Any };
    Need { names: list.names.clone(), shape }
}

/// The need of a field of an object or a map.
pub(super) fn of_field(object: &Need, name: &str) -> Need {
    let shape = match &object.shape {
        Shape::Object(fields) => fields.get(name).map(|field| field.shape.clone()),
        Shape::Map(item) => Some(item.shape.clone()),
        _ => None,
    };
    named(name, unnamed(shape.unwrap_or_default()))
}

/// The need of an argument, if the function's result has this need.
pub(super) fn of_argument(function: &str, position: usize, first: Option<&str>, result: &Need) -> Need {
    let text = || Need { names: result.names.clone(), shape: Shape::Text };
    let inner = || Box::new(result.clone());
    let shape = match (function, position, &result.shape) {
        ("try" | "coalesce" | "sensitive" | "nonsensitive" | "trimspace" | "chomp" | "lower" | "upper", ..)
        | ("concat" | "distinct" | "compact" | "toset" | "tolist" | "sort", _, Shape::List { .. })
        | ("merge" | "tomap", _, Shape::Map(_) | Shape::Object(_)) => return result.clone(),
        ("concat" | "distinct" | "compact" | "toset" | "tolist" | "sort", ..) => return list_of(of_item(result), 0),
        ("element" | "one", 0, _) => return list_of(result.clone(), 1),
        ("join", 1.., _) => return list_of(text(), 0),
        ("slice", 0, _) => return list_of(of_item(result), 2),
        ("merge" | "tomap" | "keys" | "values" | "lookup", ..) if function == "merge" || position == 0 => {
            Shape::Map(Box::new(text()))
        }
        ("jsondecode" | "yamldecode", ..) => Shape::Json(inner()),
        ("split", 1, _) => Shape::Joined(first.unwrap_or(",").to_owned(), Box::new(text())),
        ("tonumber" | "parseint", ..) => Shape::Number,
        ("tobool", ..) => Shape::Bool,
        ("format" | "replace" | "trimprefix" | "trimsuffix" | "substr" | "tostring", ..) => {
            return unnamed(Shape::Text);
        }
        _ => return Need::default(),
    };
    Need { names: result.names.clone(), shape }
}

/// The name that a step reads.
pub(super) fn step_name(step: &TraversalOperator) -> Option<&str> {
    match step {
        TraversalOperator::GetAttr(name) => Some(name.as_str()),
        TraversalOperator::Index(key) => key.as_str(),
        _ => None,
    }
}

/// The need of a value from which these steps lead to a result.
pub(super) fn before_steps(steps: &[&TraversalOperator], result: Need) -> Need {
    steps.iter().rev().fold(result, |inner, step| {
        let index = match step {
            TraversalOperator::LegacyIndex(index) => Some(*index.value()),
            TraversalOperator::Index(Expression::Number(index)) => index.as_u64(),
            _ => None,
        };
        match (step_name(step), index.and_then(|index| u8::try_from(index).ok()), step) {
            (Some(name), ..) => unnamed(Shape::Object([(name.to_owned(), named(name, inner))].into())),
            (_, Some(index), _) => list_of(inner, usize::from(index) + 1),
            (.., TraversalOperator::Index(_)) => unnamed(Shape::Map(Box::new(inner))),
            _ => list_of(of_item(&inner), 0),
        }
    })
}

/// The need of a text that is passed where a value of any form is expected.
pub(super) fn as_text(need: Need) -> Need {
    let names = need.names.clone();
    match need.shape {
        Shape::Any => Need { names, shape: Shape::Text },
        Shape::List { .. } | Shape::Map(_) | Shape::Object(_) => Need { names, shape: Shape::Json(Box::new(need)) },
        _ => need,
    }
}
