//! All tests of the model in one program: what they share is compiled once, and linked once.

mod deployment_configuration;
mod derived;
mod examples;
mod overrides;
mod query;
mod real_definitions;
mod registration;
mod registration_laws;
mod requests;
mod task_sets;
