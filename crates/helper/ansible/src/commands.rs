//! Programs, scripts and modules of others, and the results of their jobs.

pub mod async_status;
pub mod command;
pub mod expect;
pub mod foreign;
pub mod kept;
pub mod ping;
pub mod script;
