//! Schedules start batches at set times, when files arrive, or after another schedule.

pub mod apply;
pub mod cron;
pub mod due;
pub mod obstacles;
pub mod owed;
pub mod triggers;
pub mod write_record;
