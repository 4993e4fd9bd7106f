//! The tests of the simulator, in one program so that they are linked once.

mod applications;
mod crowd;
mod nights;
mod schedules;
