//! Processor time, for tests that limit how much work an input may cause.

/// The processor time that this thread has used. Unlike the time of a clock, it does not depend on other processes.
pub(crate) fn processor_seconds() -> u64 {
    let stat = std::fs::read_to_string("/proc/thread-self/stat").expect("Linux has this file");
    // `utime` and `stime`, in hundredths of a second
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace().skip(11).take(2);
    fields.map(|ticks| ticks.parse::<u64>().expect("a number")).sum::<u64>() / 100
}
