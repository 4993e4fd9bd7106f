//! All tests of the replicated state in one program: what they share is compiled once, and linked once. The library has no
//! test build of its own: that would take as long as the library, which is a tenth of all that is compiled here.

mod accounts;
mod acm;
mod addresses;
mod agents;
mod attributes;
mod auto_scaling;
mod balancing;
mod clock;
mod codedeploy;
mod codedeploy_traffic;
mod common;
mod cost;
mod definitions;
mod ec2;
mod ec2_groups;
mod ec2_network;
mod ec2_things;
mod elb;
mod elb_refusals;
mod elb_routing;
mod hosts;
mod iam;
mod keys;
mod laws;
mod log;
mod logs;
mod protection;
mod query;
mod quotas;
mod recorded;
mod recorded_front;
mod recorded_iam;
mod registries;
mod rules;
mod secrets;
mod services;
mod snapshots;
mod stored;
mod stricter;
mod survey;
mod tagging;
mod tags;
mod task_sets;

// What nobody outside the library sees, with the laws that stand beside it.
#[path = "../src/addresses.rs"]
#[allow(dead_code, unreachable_pub, reason = "of the library's own")]
mod taken_addresses;
#[path = "../src/fleet/tree.rs"]
#[allow(dead_code, unreachable_pub, reason = "of the library's own")]
mod tree;
