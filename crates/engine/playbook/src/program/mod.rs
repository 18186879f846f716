//! Converts plays to programs: the order of steps, and the barriers at which hosts wait for each other.

pub mod barriers;
pub mod critical;
pub mod draw;
pub mod graph;
pub mod steps;
pub mod tags;

pub use barriers::{Barrier, barriers};
pub use graph::{EdgeReason, GraphNode, PlayGraph};
pub use steps::{BlockId, BlockSection, Program, Slot, SlotContent, Step, StepContext, StepId, flatten};
pub use tags::TagFilter;
