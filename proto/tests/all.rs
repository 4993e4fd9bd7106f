//! The tests of the generated messages, in one program so that they are linked once.

mod binary;
mod dice;
mod json;
