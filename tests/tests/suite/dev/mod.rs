//! The daily loop: projects, their tools, and the commands around them. `laptops` tests saved files.

mod agreement;
mod aws_calls;
mod changes;
mod commands;
mod compose;
mod isolation;
mod killed;
mod outside;
mod saved_account;
mod slow_start;
mod template_surroundings;
mod terraform_surroundings;
