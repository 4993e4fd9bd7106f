//! Reads Terraform's configuration, and edits its copy. It reads the files that expressions name, and writes nothing.
//!
//! A [`Module`] is one folder after the rules of isolation. A [`Configuration`] joins the modules of a root. It first works out what
//! is known about each value, and then follows each use back to the values that must be invented.
//!
//! [`guess`] lends the same evaluator to those who only look for stacks, and have no configuration yet.

mod builtins;
mod configuration;
mod copy;
mod demand;
mod edits;
mod evaluation;
mod facts;
mod functions;
mod graph;
pub mod guess;
pub mod hcl;
mod json;
mod module;
mod providers;
mod remote_state;
mod repairs;
mod rules;
mod scope;
mod sensitive;
mod syntax;
#[cfg(test)]
mod tests;
mod uses;
mod variables;
mod version;

pub use configuration::{Block, Configuration, Replaced, Substitute, Unset, WORKSPACE};
pub use copy::{GENERATED_FILE, Setting, stand_in_files};
pub use edits::quoted;
pub use facts::Inputs;
pub use graph::Instance;
pub use module::{Module, Place, Reader, Remark};
pub use providers::{LockedProvider, is_allowed_provider, locked_providers, usable_lock};
pub use repairs::{Diagnosis, Fault, Mend, Repair};
pub use rules::OUTDATED_PROVIDER;
pub use sensitive::Sensitive;
pub use syntax::{Expr, Node, SyntaxError};
pub use variables::read_variables;
