//! Those who reach a cluster's ports without owning it: web pages, the machine's other users, tasks and deployers.

mod pages;
mod tasks;
mod users;
