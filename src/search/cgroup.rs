//! Reads the process's memory limit from Linux control groups, v1 and v2.

use std::fs;
use std::path::{Component, Path};

/// Returns the lowest memory limit, in bytes, of the process's cgroup and its ancestors.
///
/// `root` is the root of the file system. Missing and malformed files impose no limit. Version 1 reports
/// "unlimited" as a number near `i64::MAX`.
pub(super) fn memory_limit(root: &Path) -> Option<u64> {
    let groups = read(&root.join("proc/self/cgroup"));
    let mounts = read(&root.join("proc/self/mountinfo"));
    let limits = mounts
        .lines()
        .filter_map(|mount| mount_limit(root, mount, &groups));
    limits.min()
}

/// Returns the lowest memory limit that is visible through the cgroup mount on one line of `mountinfo`.
fn mount_limit(root: &Path, mount: &str, groups: &str) -> Option<u64> {
    let (mount, file_system) = mount.split_once(" - ")?;
    let mut fields = file_system.split(' ');
    let controller = match (fields.next()?, fields.nth(1)?) {
        // The v2 hierarchy has an empty controller list in `/proc/self/cgroup`.
        ("cgroup2", _) => "",
        ("cgroup", options) if lists(options, "memory") => "memory",
        _ => return None,
    };
    let group = groups.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        lists(controllers, controller).then_some(Path::new(path))
    })?;

    // A container may mount only a subtree of the hierarchy.
    let mut paths = mount.split(' ').skip(3).map(unescape);
    let (subtree, mount_point) = (paths.next()?, paths.next()?);
    let group = group.strip_prefix(subtree).ok()?;
    // A group outside the cgroup namespace is not subject to the limits inside it.
    if group.components().any(|part| part == Component::ParentDir) {
        return None;
    }
    let mount_point = root.join(mount_point.trim_start_matches('/'));
    let limits = group
        .ancestors()
        .filter_map(|group| group_limit(&mount_point.join(group)));
    limits.min()
}

fn group_limit(directory: &Path) -> Option<u64> {
    // Above `memory.high` the kernel throttles the process, which stalls a search.
    let files = ["memory.max", "memory.high", "memory.limit_in_bytes"];
    let own = files.map(|file| read(&directory.join(file)));
    // Version 1 also reports the limit of ancestors that a container cannot see.
    let stat = read(&directory.join("memory.stat"));
    let inherited = stat
        .lines()
        .find_map(|line| line.strip_prefix("hierarchical_memory_limit "));
    let limits = own.iter().map(String::as_str).chain(inherited);
    limits.filter_map(|limit| limit.trim().parse().ok()).min()
}

fn lists(list: &str, name: &str) -> bool {
    list.split(',').any(|item| item == name)
}

/// Decodes the octal escapes of a path in `mountinfo`.
fn unescape(path: &str) -> String {
    path.replace(r"\040", " ")
        .replace(r"\011", "\t")
        .replace(r"\012", "\n")
        .replace(r"\134", r"\")
}

/// Returns a file's text, or an empty string on error. Decodes lossily, because mount paths need not be UTF-8.
fn read(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    const V1: &str = "31 20 0:27 / /cg/v1 rw - cgroup cgroup rw,cpu,memory\n";
    const V2: &str = "30 20 0:26 / /cg rw shared:4 master:1 - cgroup2 none rw,nsdelegate\n";

    fn limit(groups: &str, mounts: &str, files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, bytes: &[u8]| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, [bytes, b"\n"].concat()).unwrap();
        };
        let unrelated = b"21 20 8:1 / /media/\xff rw - ext4 disk rw\n";
        write(
            "proc/self/mountinfo",
            &[unrelated, mounts.as_bytes()].concat(),
        );
        write("proc/self/cgroup", groups.as_bytes());
        for (path, text) in files {
            write(path, text.as_bytes());
        }
        memory_limit(root.path())
    }

    #[test]
    fn lowest_limit_among_ancestors_applies() {
        for (parent, own, expected) in [
            ("max", "max", None),
            ("max", "500", Some(500)),
            ("300", "max", Some(300)),
            ("300", "500", Some(300)),
            ("700", "500", Some(500)),
        ] {
            let files = [
                ("cg/a/memory.max", parent),
                ("cg/a/b/c:d/memory.max", own),
                ("cg/a/sibling/memory.max", "1"),
                ("memory.max", "1"),
            ];
            assert_eq!(limit("0::/a/b/c:d", V2, &files), expected);
        }
    }

    #[test]
    fn namespaced_container_is_limited_by_max_and_high() {
        let files = [("cg/memory.max", "500"), ("cg/memory.high", "400")];
        assert_eq!(limit("0::/", V2, &files[..1]), Some(500));
        assert_eq!(limit("0::/", V2, &files), Some(400));
    }

    #[test]
    fn hybrid_hierarchy_uses_the_memory_controller() {
        let files = [
            ("cg/v1/a/b/memory.limit_in_bytes", "9223372036854771712"),
            ("cg/v1/a/memory.limit_in_bytes", "600"),
            ("cg/v1/other/memory.limit_in_bytes", "1"),
        ];
        let groups = "5:pids:/other\n4:cpu,memory:/a/b\n0::/other";
        assert_eq!(limit(groups, &[V2, V1].concat(), &files), Some(600));
    }

    #[test]
    fn container_that_mounts_a_subtree_inherits_hidden_limits() {
        let mount = r"31 20 0:27 /pod\134x2d1 /c\040g ro - cgroup cgroup rw,memory";
        let files = [
            ("c g/job/memory.limit_in_bytes", "800"),
            (
                "c g/job/memory.stat",
                "rss 1\nhierarchical_memory_limit 200",
            ),
        ];
        let groups = r"4:memory:/pod\x2d1/job";
        assert_eq!(limit(groups, mount, &files[..1]), Some(800));
        assert_eq!(limit(groups, mount, &files), Some(200));
        assert_eq!(limit("4:memory:/job", mount, &files), None);
    }

    #[test]
    fn missing_malformed_and_foreign_files_impose_no_limit() {
        assert_eq!(memory_limit(tempfile::tempdir().unwrap().path()), None);
        assert_eq!(limit("0::/", V2, &[("cg/memory.max", "-1")]), None);
        let files = [("cg/memory.max", "500")];
        assert_eq!(limit("0", V2, &files), None);
        assert_eq!(limit("0::/", "30 - cgroup2 none rw", &files), None);
        assert_eq!(limit("0::/../outside", V2, &files), None);
    }

    #[test]
    fn fuzz_mounts_and_groups() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("cg")).unwrap();
        fs::write(root.path().join("cg/memory.max"), "500").unwrap();
        let limit = |mount: &str, groups: &str| mount_limit(root.path(), mount, groups);
        let fuzzer = |sample| fuzzer::Fuzzer::new([sample]).rounds(200);
        fuzzer(V2).run_text(|mount| limit(mount, "0::/a") == Some(500));
        fuzzer("4:cpu:/b\n0::/a").run_text(|groups| limit(V2, groups) == Some(500));
    }
}
