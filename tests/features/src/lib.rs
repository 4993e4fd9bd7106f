//! This crate has no code. Cargo chooses the features of dependencies from the packages that a command selects, so
//! `cargo test -p drydock-state` would build tokio, tonic and everything above them a second time. Selecting this package too, as in
//! `cargo test -p drydock-features -p drydock-state`, gives every dependency the features that it has in `cargo test --workspace`.
//! Nothing is built for this package itself, because it has no tests. A filter of test names must follow `--`, though: before it, Cargo
//! builds this package as a test after all, and with it the whole product.
