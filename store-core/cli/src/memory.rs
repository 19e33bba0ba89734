//! The memory of a loaded state, and the quota that follows from it by the rule of the guide "Memory".

use std::fs;

use store_core::StoreOptions;

const MIB: usize = 1 << 20;
/// In a smaller state, the buffers and threads of the load would distort the memory of the objects.
const MEASURABLE_BYTES: usize = 8 * MIB;
/// The log's buffers, stacks, code, and the free memory that the allocator keeps.
const BASE_MIB: usize = 192;
/// The replaced objects that the watchers and the log keep by default, in encoded MiB.
const KEPT_MIB: usize = 96 + 16;

/// Returns the resident memory of this process without its code, if the system tells it as Linux does.
pub(crate) fn resident_kib() -> Option<usize> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let mut lines = status.lines();
    let figure = lines.find_map(|line| line.strip_prefix("RssAnon:")?.strip_suffix("kB"));
    figure?.trim().parse().ok()
}

/// The sizes of a loaded state, in bytes.
pub(crate) struct Load {
    pub(crate) resident: usize,
    pub(crate) encoded: usize,
    /// The part of `encoded` that is in tables without tombstones.
    pub(crate) without_tombstones: usize,
}

impl Load {
    /// Returns the memory in hundredths of the encoded size.
    fn factor(&self) -> Option<usize> {
        (self.encoded >= MEASURABLE_BYTES).then(|| self.resident.div_ceil(self.encoded / 100))
    }

    pub(crate) fn describe(&self) -> String {
        let Some(factor) = self.factor() else {
            let least = MEASURABLE_BYTES / MIB;
            return format!("not measured, because the state has less than {least} MiB");
        };
        let (mib, encoded) = (self.resident.div_ceil(MIB), self.encoded / MIB);
        let (whole, hundredths) = (factor / 100, factor % 100);
        format!(
            "{mib} MiB, which is {whole}.{hundredths:02} times the encoded size of {encoded} MiB"
        )
    }
}

/// The memory that a store may use.
#[derive(Clone, Copy)]
pub(crate) struct Budget {
    pub(crate) limit_mib: u32,
    pub(crate) is_encrypted: bool,
}

impl Budget {
    pub(crate) fn describe(self, load: Option<&Load>, options: &StoreOptions) -> String {
        let limit = self.limit_mib;
        match load.and_then(|load| self.quota_mib(load, options)) {
            None => "unknown, because the memory of the objects was not measured".to_owned(),
            Some(0) => {
                format!("none fits into {limit} MiB: stow the large fields, or raise the limit")
            }
            Some(quota) => format!("{quota} MiB for a memory limit of {limit} MiB"),
        }
    }

    fn quota_mib(self, load: &Load, options: &StoreOptions) -> Option<usize> {
        // All terms are in hundredths.
        let factor = load.factor()?;
        let kept = factor * (KEPT_MIB + options.history_bytes_max / MIB);
        let free = (100 * (self.limit_mib as usize).saturating_sub(BASE_MIB)).saturating_sub(kept);
        let deleted = (factor + 100) * (load.without_tombstones / MIB) / (load.encoded / MIB);
        Some(free / (2 * factor + 150 + deleted + 100 * usize::from(self.is_encrypted)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_quotas_are_those_of_the_guide() {
        let quota = |resident_mib: usize, without_tombstones_mib: usize, is_encrypted| {
            let load = Load {
                resident: resident_mib * MIB,
                encoded: 100 * MIB,
                without_tombstones: without_tombstones_mib * MIB,
            };
            let budget = Budget {
                limit_mib: 1_024,
                is_encrypted,
            };
            budget.quota_mib(&load, &StoreOptions::default()).unwrap()
        };
        assert_eq!(
            [110, 115, 250, 870].map(|it| quota(it, 0, false)),
            [172, 165, 60, 0]
        );
        assert_eq!([quota(250, 100, false), quota(250, 100, true)], [39, 35]);
    }
}
