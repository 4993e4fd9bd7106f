//! The dashboard: from a version of the state to HTML. Whoever serves it has the sockets and the clock.
//!
//! 1. An [`Address`] says which screen is asked for, with its filters.
//! 2. [`gather()`] takes what that screen shows out of the state: a [`View`], of bounded size.
//! 3. The view names the logs that it wants, which aren't in the state; [`logs::Logs`] keeps what was fetched.
//! 4. [`Page::of`] renders both, and [`patch::Patcher`] says what differs from the page before.
//!
//! [`action`] turns a button's form into a request of ECS. Since a view is a function of a state and a moment, it can be one of
//! the past or of a rehearsal as well.
#![forbid(unsafe_code)]
#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod action;
mod address;
mod gather;
pub mod limits;
pub mod logs;
mod page;
mod parts;
pub mod patch;
mod rollback;
pub mod screens;
mod trouble;

pub use address::{Address, Screen};
pub use gather::{Explains, Function, Inventory, PageContext, Periods, empty_screens, gather, held_mail};
pub use page::{ASSETS, Beside, CONTENT_SECURITY_POLICY, LOGIN_PATH, Page, Refusal, View};
pub use rollback::Obstacle;
pub use trouble::Status;
