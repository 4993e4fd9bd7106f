//! The controllers' side of the edges: their tables, and the work that an edge leaves to a controller.

pub mod frontends;
pub mod objects;
mod provider;
pub mod sign_in;
mod tables;

pub use tables::Tables;
