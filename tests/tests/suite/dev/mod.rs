//! The daily loop: projects, their tools, and the commands around them. `laptops` tests saved files.

mod aws_calls;
mod changes;
mod commands;
mod compose;
mod isolation;
mod outside;
mod saved_account;
mod slow_start;
mod template_surroundings;
mod terraform_surroundings;
