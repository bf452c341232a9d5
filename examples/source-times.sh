#!/usr/bin/env bash
# Lets Cargo reuse a cached `target` on a fresh checkout. Cargo rebuilds a crate if a file is newer than its build, and a
# checkout renews the times of all files. Run this in the folder of `target`:
#
#   source-times.sh restore    after the cache is restored, and before the first build
#   source-times.sh save       after the last build, and before the cache is saved
set -euo pipefail
target=${CARGO_TARGET_DIR:-target}
saved=$target/sources

# Prints a time after that of every cached file, even if the clock of an earlier runner was ahead.
after_cache() {
    local newest
    newest=$(find "$target" -type f -newermt now -printf '%T@\n' | sort -n | tail -n 1)
    if [[ -z $newest ]]; then echo now; else echo "@$((${newest%.*} + 1))"; fi
}

# Cargo follows a link, and would see the old time of the file that it now names.
links_are_unchanged() {
    git ls-files -z | while IFS= read -r -d '' file; do
        [[ ! -L $file && ! -L $saved/$file || $(readlink "./$file") == "$(readlink "$saved/$file")" ]] || exit 1
    done
}

case ${1-} in
    save)
        rm -rf "$saved"
        mkdir -p "$saved"
        git ls-files -z | tar --create --null --files-from=- --format=posix --ignore-failed-read |
            tar --extract --directory="$saved"
        ;;
    restore)
        mkdir -p "$target"
        git ls-files -z | sed -z 's|^|./|' | xargs -0 touch -c -d "$(after_cache)"
        # Only a file with the saved bytes gets its saved time.
        if links_are_unchanged; then
            git ls-files -z | while IFS= read -r -d '' file; do
                if [[ ! -L $file ]] && cmp -s "./$file" "$saved/$file"; then touch -r "$saved/$file" "./$file"; fi
            done
        fi
        # The next build outdates the copies. Without them, a job that omits `save` only causes a full rebuild.
        rm -rf "$saved"
        ;;
    *)
        echo "usage: $0 save|restore" >&2
        exit 2
        ;;
esac
