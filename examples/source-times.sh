#!/usr/bin/env bash
# Lets Cargo reuse a cached `target` on a fresh checkout. Cargo rebuilds a crate if a file is newer than its build, and a
# checkout renews the times of all files. Run this in the folder of `target`:
#
#   source-times.sh restore    after the cache is restored, and before the first build
#   source-times.sh save       after the last build, and before the cache is saved
set -euo pipefail
saved=${CARGO_TARGET_DIR:-target}/sources

case ${1-} in
    save)
        rm -rf "$saved"
        mkdir -p "$saved"
        git ls-files -z | tar --create --null --files-from=- --format=posix | tar --extract --directory="$saved"
        ;;
    restore)
        # Only a file with the saved bytes gets its saved time. Any other must be newer than every cached build.
        git ls-files -z | while IFS= read -r -d '' file; do
            if cmp -s -- "$file" "$saved/$file"; then touch -r "$saved/$file" -- "$file"; else touch -c -- "$file"; fi
        done
        # The next build outdates the copies. Without them, a job that omits `save` only causes a full rebuild.
        rm -rf "$saved"
        ;;
    *)
        echo "usage: $0 save|restore" >&2
        exit 2
        ;;
esac
