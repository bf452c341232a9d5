//! CPU time as a criterion measurement. Other load on the machine affects it far less than wall-clock time.
//!
//! Windows advances its CPU clocks only every 15.6 ms, which is longer than a sample. The benches use wall-clock time there.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use cpu_time::{ProcessTime, ThreadTime};
use criterion::measurement::{Measurement, ValueFormatter, WallTime};

/// A clock that runs only while a thread has a core.
#[derive(Clone, Copy)]
pub enum CpuTime {
    /// The time of the calling thread.
    Thread,
    /// The time of all threads of this process.
    Process,
}

impl CpuTime {
    pub fn now(self) -> Duration {
        static START: LazyLock<Instant> = LazyLock::new(Instant::now);
        match self {
            _ if cfg!(windows) => START.elapsed(),
            Self::Thread => ThreadTime::now().as_duration(),
            Self::Process => ProcessTime::now().as_duration(),
        }
    }
}

impl Measurement for CpuTime {
    type Intermediate = Duration;
    type Value = Duration;

    fn start(&self) -> Duration {
        self.now()
    }

    fn end(&self, start: Duration) -> Duration {
        self.now() - start
    }

    fn add(&self, left: &Duration, right: &Duration) -> Duration {
        *left + *right
    }

    fn zero(&self) -> Duration {
        Duration::ZERO
    }

    fn to_f64(&self, value: &Duration) -> f64 {
        value.as_nanos() as f64
    }

    fn formatter(&self) -> &dyn ValueFormatter {
        WallTime.formatter()
    }
}
