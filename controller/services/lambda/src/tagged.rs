//! Declares functions, event source mappings and code signing configurations to the Resource Groups Tagging API.

use drydock_kit::taggable::{Notation, Taggable, tagged};
use drydock_kit::{Query, Tagged};

use crate::names::Name;
use crate::proto::state::{LambdaFunction, LambdaMapping, LambdaSigningConfig};

pub(crate) const TAGGABLE: &[Taggable] =
    &[Taggable::new("lambda", Notation { pair: None, ..Notation::usual("Resource") }).listed_by(resources)];

fn resources(&Query { state, scope, .. }: &Query<'_>) -> Vec<Tagged> {
    let functions = state.documents_from::<LambdaFunction>(scope, "", "").map(|(_, function)| {
        let arn = Name { scope, function: &function.name, qualifier: None }.arn();
        tagged(arn, "lambda:function", function.tags)
    });
    let mappings = state.documents_from::<LambdaMapping>(scope, "", "").filter_map(|(_, mapping)| {
        Some(tagged(mapping.configuration?.event_source_mapping_arn?, "lambda:event-source-mapping", mapping.tags))
    });
    let signing_configs = state
        .documents_from::<LambdaSigningConfig>(scope, "", "")
        .map(|(arn, config)| tagged(arn.to_owned(), "lambda:code-signing-config", config.tags));
    functions.chain(mappings).chain(signing_configs).collect()
}
