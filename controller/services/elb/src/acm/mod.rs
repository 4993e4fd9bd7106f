//! Certificate Manager. What is asked for is issued at once by the cluster's own authority: nobody has to prove that a name is theirs.
//! Imported certificates are kept as they came, their keys sealed. Certificates themselves are made where somebody needs them:
//! [`crate::acm::issuing`] says what they are to be.

mod details;
mod domains;
mod imported;
pub mod issuing;
mod lists;
mod refusals;
mod requests;
mod rows;
mod tags;

pub(crate) use details::{names, names_of_imported};
use drydock_kit::{Rpc, operations};
pub(crate) use imported::seal_import;
use imported::*;
use lists::*;
use requests::*;
use rows::*;
pub(crate) use rows::{authority, certificate, keep_authority};
pub(crate) use tags::all_tagged;
use tags::*;

use crate::proto::acm;

pub(crate) const OPERATIONS: &[Rpc] = crate::proto::acm_operations!(operations!);
