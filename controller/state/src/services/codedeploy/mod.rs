//! CodeDeploy, for services of ECS alone: applications, deployment groups and deployments are documents. A deployment replaces a
//! service's task set and shifts the traffic of a listener to the new one. Each of its steps follows from the state and the time:
//! [`steps`] says which is due, [`moves`] carries it out. The leader learns from [`crate::code_deploy`] when to ask for one.

mod applications;
mod appspec;
mod batches;
mod configurations;
mod deployments;
mod endings;
mod functions;
mod group_checks;
mod groups;
mod moves;
mod names;
mod refusals;
mod starting;
mod steps;
mod tags;
mod targets;

use applications::*;
pub(crate) use appspec::read_ahead;
use batches::*;
use configurations::*;
use deployments::*;
use functions::*;
pub(crate) use functions::{asked, event_of, place};
use groups::*;
pub(crate) use moves::{STEP, take_step};
use starting::*;
pub(crate) use steps::{due, wakes_at};
pub(crate) use tags::all_tagged;
use tags::*;
use targets::*;

drydock_proto::codedeploy_operations! { answers! }
