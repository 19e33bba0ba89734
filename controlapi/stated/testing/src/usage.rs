//! The memory and processor time of a process, as Linux lists them.

use std::fs;
use std::time::Duration;

use rustix::param::clock_ticks_per_second;

/// The ID of a running process.
#[derive(Clone, Copy, Debug)]
pub struct Usage(pub u32);

impl Usage {
    /// Returns the most memory that the process has used at any time, in bytes.
    pub fn memory_peak(self) -> usize {
        self.memory("VmHWM:")
    }

    /// Returns the memory that the process uses now, in bytes.
    pub fn memory_now(self) -> usize {
        self.memory("VmRSS:")
    }

    fn memory(self, field: &str) -> usize {
        let status = format!("/proc/{}/status", self.0);
        let status = fs::read_to_string(status).expect("it runs");
        let memory = status.lines().find_map(|line| line.strip_prefix(field));
        let kib = memory.and_then(|memory| memory.trim().strip_suffix(" kB"));
        kib.expect("Linux lists it").parse::<usize>().unwrap() << 10
    }

    /// Returns how long the process has used a processor.
    pub fn processor_time(self) -> Duration {
        let stat = format!("/proc/{}/stat", self.0);
        let stat = fs::read_to_string(stat).expect("it runs");
        // The fields after the program's name, which may contain spaces: the 12th and the 13th are the times in user and kernel mode.
        let (_, fields) = stat.rsplit_once(')').expect("Linux lists the name");
        let times = fields.split_whitespace().skip(11).take(2);
        let ticks: u64 = times.map(|ticks| ticks.parse::<u64>().unwrap()).sum();
        Duration::from_millis(ticks * 1000 / clock_ticks_per_second())
    }
}
