//! Reads this process's use of memory, processor, files and disk from the operating system.

use kassa_runtime::stores;
use rustix::process::{Resource, getrlimit};
use rustix::time::{ClockId, clock_gettime};
use std::fs;
use std::path::Path;
use std::time::Duration;

/// Resident memory in bytes, or 0 on a system without `/proc`.
pub fn resident_bytes() -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kibibytes = line.and_then(|rest| rest.split_whitespace().next()?.parse().ok());
    kibibytes.unwrap_or(0_u64) * 1_024
}

/// The memory that this process may use, in bytes: the machine's memory or the cgroup's limit, whichever is lower.
pub fn memory_limit_bytes() -> Option<u64> {
    allowed_bytes(|path| fs::read_to_string(path).ok())
}

/// Computes the memory limit. `read` returns the text of a file, if the file exists.
fn allowed_bytes(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let machine = read(Path::new("/proc/meminfo")).and_then(|text| {
        let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
        Some(total.trim().strip_suffix(" kB")?.parse::<u64>().ok()? * 1_024)
    });
    let groups = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
    let limits = groups.lines().flat_map(|line| {
        let mut fields = line.splitn(3, ':').skip(1);
        let (controllers, group) = (fields.next().unwrap_or_default(), fields.next().unwrap_or_default());
        let (root, file) = if controllers.is_empty() {
            ("/sys/fs/cgroup", "memory.max")
        } else {
            ("/sys/fs/cgroup/memory", "memory.limit_in_bytes")
        };
        // Read the limits of all parent cgroups too, since they also apply. In a container, `group` may be a path that exists
        // only on the host. The container's limit is then found at the root.
        let groups = Path::new(group.trim_start_matches('/')).ancestors();
        let texts = groups.filter_map(|group| read(&Path::new(root).join(group).join(file)));
        texts.filter_map(|text| text.trim().parse().ok()).collect::<Vec<u64>>()
    });
    machine.into_iter().chain(limits).min()
}

/// Processor time that was used, in seconds.
pub fn cpu_seconds() -> f64 {
    Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default().as_secs_f64()
}

/// The number of open files, and the limit.
pub fn open_files() -> (u64, u64) {
    let listed = fs::read_dir("/proc/self/fd").or_else(|_| fs::read_dir("/dev/fd"));
    // Do not count the descriptor that lists this directory.
    let open = listed.map_or(0, |files| files.count().saturating_sub(1));
    (open as u64, getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX))
}

/// The free and total bytes of the disk that holds `data`. Space reserved for root does not count as free.
pub fn disk_bytes(data: &Path) -> Option<(u64, u64)> {
    let disk = rustix::fs::statvfs(data).ok()?;
    Some((disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize))
}

/// How much each store takes on the disk: its journals and tables.
pub fn store_bytes(data: &Path) -> Vec<(String, u64)> {
    let name = |dir: &Path| dir.file_name().unwrap_or_default().to_string_lossy().into_owned();
    stores::directories(data).iter().map(|dir| (name(dir), folder_bytes(dir))).collect()
}

fn folder_bytes(dir: &Path) -> u64 {
    // A file that disappears during the scan counts as empty, since compaction deletes tables all the time.
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let bytes = entries.map(|entry| match entry.metadata() {
        Ok(found) if found.is_dir() => folder_bytes(&entry.path()),
        // Count allocated blocks, because a journal is created as a sparse file of its full length.
        Ok(found) => std::os::unix::fs::MetadataExt::blocks(&found) * 512,
        Err(_) => 0,
    });
    bytes.sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn a_process_knows_itself() {
        assert!(resident_bytes() > 1 << 20 && memory_limit_bytes() > Some(resident_bytes()));
        let mut sum = 0_u64;
        while cpu_seconds() < 0.02 {
            sum = std::hint::black_box(sum + 1);
        }
        let (before, most) = open_files();
        let _file = fs::File::open("/proc/self/stat").unwrap();
        let (after, _) = open_files();
        assert!(before > 0 && after <= most);
    }

    #[test]
    fn a_store_is_as_large_as_its_files() {
        let data = tempfile::tempdir().unwrap();
        fs::create_dir_all(data.path().join("stock/tables")).unwrap();
        fs::write(data.path().join("stock/tables/1"), [1; 100_000]).unwrap();
        let sizes = store_bytes(data.path());
        assert_eq!(
            sizes.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(),
            ["journal", "order", "stock", "payment"]
        );
        assert!(sizes[0].1 == 0 && (100_000..200_000).contains(&sizes[2].1), "{sizes:?}");
        let (free, size) = disk_bytes(data.path()).unwrap();
        assert!(free <= size && size > 0);
    }

    #[test]
    fn the_lowest_limit_of_all_groups_counts() {
        const MEMINFO: &str = "MemFree: 1 kB\nMemTotal:       8388608 kB\n";
        let allowed = |files: &[(&str, &str)]| {
            let files: BTreeMap<&str, &str> = files.iter().copied().collect();
            allowed_bytes(|path| files.get(path.to_str()?).map(|text| (*text).to_owned()))
        };
        let (meminfo, own) = (("/proc/meminfo", MEMINFO), "/proc/self/cgroup");
        assert_eq!(allowed(&[]), None);
        assert_eq!(allowed(&[meminfo]), Some(8 << 30));
        // cgroup v2, both in a container and in a group on the host.
        assert_eq!(
            allowed(&[meminfo, (own, "0::/\n"), ("/sys/fs/cgroup/memory.max", "536870912\n")]),
            Some(512 << 20)
        );
        let nested = [
            meminfo,
            (own, "0::/shop.slice/kassa.service\n"),
            ("/sys/fs/cgroup/shop.slice/kassa.service/memory.max", "max\n"),
            ("/sys/fs/cgroup/shop.slice/memory.max", "1073741824\n"),
        ];
        assert_eq!(allowed(&nested), Some(1 << 30));
        // cgroup v1 reports "no limit" as a number larger than any memory.
        let (groups, top) = (
            "5:cpu,cpuacct:/a\n4:memory:/kubepods/pod1\n0::/\n",
            "/sys/fs/cgroup/memory/memory.limit_in_bytes",
        );
        assert_eq!(allowed(&[meminfo, (own, groups), (top, "9223372036854771712\n")]), Some(8 << 30));
        assert_eq!(allowed(&[meminfo, (own, groups), (top, "536870912\n")]), Some(512 << 20));
        let inner = ("/sys/fs/cgroup/memory/kubepods/pod1/memory.limit_in_bytes", "268435456\n");
        assert_eq!(allowed(&[meminfo, (own, groups), (top, "536870912\n"), inner]), Some(256 << 20));
    }
}
