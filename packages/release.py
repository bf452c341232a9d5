#!/usr/bin/env python3
"""Builds the release for this platform: the crates, a wheel, two npm packages and an archive.

It needs Rust, Python 3.11, Node.js and npm, and installs maturin and zig below `target`.
It publishes nothing.
"""

import argparse
import io
import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import tomllib
import venv
import zipfile
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
MANIFEST = tomllib.loads((ROOT / "Cargo.toml").read_text(encoding="utf-8"))
VERSION: str = MANIFEST["workspace"]["package"]["version"]
# In the public registries, `concord` is other people's software.
NAME = "concord-check"
EXECUTABLE = "concord.exe" if os.name == "nt" else "concord"
LICENSES = [ROOT / "LICENSE-APACHE", ROOT / "LICENSE-MIT"]

MATURIN = "maturin==1.17.3"
ZIG = "ziglang==0.17.1"
TYPESCRIPT = "typescript@7.1.2"
# The platforms of the release workflow, as Node.js names them.
NPM_PLATFORMS = ["darwin-arm64", "linux-arm64", "linux-x64", "win32-x64"]
COMPLETIONS = {
    "bash": "concord.bash",
    "elvish": "concord.elv",
    "fish": "concord.fish",
    "powershell": "_concord.ps1",
    "zsh": "_concord",
}


def run(program: str | Path, *arguments: str | Path, cwd: Path = ROOT) -> str:
    """Runs a program and returns its output. Its diagnostics go to standard error."""
    # On Windows, npm is a batch file, which only `which` finds.
    found = shutil.which(program) or sys.exit(f"error: {program} is not installed")
    result = subprocess.run([found, *arguments], cwd=cwd, stdout=subprocess.PIPE, encoding="utf-8")
    if result.returncode != 0:
        sys.exit(f"{result.stdout}error: {program} failed with exit code {result.returncode}")
    return result.stdout


def install_tools(*requirements: str) -> None:
    """Installs Python packages into a virtual environment, and puts its programs first in PATH."""
    folder = TARGET / "release-tools"
    programs = folder / ("Scripts" if os.name == "nt" else "bin")
    if not programs.exists():
        venv.create(folder, with_pip=True)
    run(programs / "python", "-m", "pip", "install", "--quiet", *requirements)
    os.environ["PATH"] = f"{programs}{os.pathsep}{os.environ['PATH']}"


def build_crates(out: Path) -> None:
    """Packages the root crate and the crates of the workspace that it depends on."""
    tree = ["tree", "--locked", "--all-features", "--edges=normal", "--prefix=none", "-p=concord"]
    names = sorted(set(re.findall(r"^(concord\S*) v", run("cargo", *tree), re.MULTILINE)))
    run("cargo", "package", "--locked", "--no-verify", *(f"--package={name}" for name in names))
    for name in names:
        crate = TARGET / "package" / f"{name}-{VERSION}.crate"
        if name == "concord":
            rename_root_crate(crate, out / f"{NAME}-{VERSION}.crate")
        else:
            shutil.copy(crate, out)


def rename_root_crate(crate: Path, renamed: Path) -> None:
    """Renames the package, but not its library or its command.

    The repository's package cannot have this name, because path and git dependencies select it by
    its name.
    """
    edits = {
        # The first name in the manifest is the package's.
        "Cargo.toml": [
            ('\nname = "concord"\n', f'\nname = "{NAME}"\n', 1),
            (".package.concord]", f".package.{NAME}]", -1),
        ],
        "Cargo.lock": [('\nname = "concord"\n', f'\nname = "{NAME}"\n', 1)],
    }
    with tarfile.open(crate) as source, tarfile.open(renamed, "w:gz") as target:
        for member in source:
            file = source.extractfile(member)
            content = file.read() if file else b""
            path = member.name.partition("/")[2]
            for old, new, count in edits.get(path, []):
                content = content.replace(old.encode(), new.encode(), count)
            member.name = f"{NAME}-{VERSION}/{path}"
            member.size = len(content)
            target.addfile(member, io.BytesIO(content))


def build_wheel(folder: Path, flags: list[str]) -> tuple[Path, Path]:
    """Builds a wheel in an empty folder. Returns it, and a copy of its executable."""
    run("maturin", "build", "--out", folder, *flags)
    [wheel] = folder.glob("*.whl")
    executable = folder / EXECUTABLE
    with zipfile.ZipFile(wheel) as archive:
        script = f"{NAME.replace('-', '_')}-{VERSION}.data/scripts/{EXECUTABLE}"
        executable.write_bytes(archive.read(script))
    executable.chmod(0o755)
    return wheel, executable


def build_npm_packages(executable: Path, work: Path, out: Path) -> None:
    """Packs the JavaScript library, and the executable as the package of this platform."""
    library = work / "library"
    shutil.copytree(ROOT / "packages/javascript", library)
    tsc = ["tsc", "--allowJs", "--declaration", "--emitDeclarationOnly", "--noCheck"]
    tsc += ["--target", "es2025", "--module", "node16"]
    tsc += ["concord_async.js", "concord_check.js", "concord_node.js"]
    run("npm", "exec", "--yes", f"--package={TYPESCRIPT}", "--", *tsc, cwd=library)
    manifest = json.loads((library / "package.json").read_text(encoding="utf-8"))
    # npm never downloads an optional peer. It would look for optional dependencies in the registry,
    # where anyone may take these names while they are unpublished.
    peers = [f"{NAME}-{name}" for name in NPM_PLATFORMS]
    manifest["peerDependencies"] = dict.fromkeys(peers, VERSION)
    manifest["peerDependenciesMeta"] = dict.fromkeys(peers, {"optional": True})
    pack_npm(library, manifest, out)

    system, cpu = run("node", "--print", "process.platform + ' ' + process.arch").split()
    native = work / "native"
    native.mkdir()
    shutil.copy(executable, native)
    native_manifest = {
        "name": f"{NAME}-{system}-{cpu}",
        "description": f"The executable of {NAME} for {system} on {cpu}",
        "license": manifest["license"],
        "os": [system],
        "cpu": [cpu],
        **({"libc": ["glibc"]} if system == "linux" else {}),
        # Yarn would otherwise leave the executable in a zip file.
        "preferUnplugged": True,
    }
    pack_npm(native, native_manifest, out)


def pack_npm(folder: Path, manifest: dict[str, Any], out: Path) -> None:
    text = json.dumps({**manifest, "version": VERSION}, indent=2)
    (folder / "package.json").write_text(text + "\n", encoding="utf-8")
    for file in LICENSES:
        shutil.copy(file, folder)
    run("npm", "pack", "--loglevel=warn", "--pack-destination", out, cwd=folder)


def build_archive(executable: Path, triple: str, work: Path, out: Path) -> None:
    """Packs the executable with its completions and manual pages, and the Go module."""
    folder = work / f"{NAME}-{VERSION}-{triple}"
    shutil.copytree(ROOT / "packages/go", folder / "go")
    for file in [executable, ROOT / "README.md", ROOT / "CHANGELOG.md", *LICENSES]:
        shutil.copy(file, folder)
    page = run(executable, "man")
    texts = {"man/man1/concord.1": page}
    for name in re.findall(r"^concord\\-(\w+)\(1\)$", page, re.MULTILINE):
        texts[f"man/man1/concord-{name}.1"] = run(executable, "man", name)
    for shell, name in COMPLETIONS.items():
        texts[f"completions/{name}"] = run(executable, "completions", shell)
    for name, text in texts.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(text.encode())
    kind = "zip" if os.name == "nt" else "gztar"
    shutil.make_archive(str(out / folder.name), kind, work, folder.name)


def prepare_optimized_build(triple: str) -> list[str]:
    """Sets up a build that also runs on other machines, and returns its flags for maturin."""
    cargo_home = os.environ.get("CARGO_HOME", Path.home() / ".cargo")
    # Panic messages name the sources of dependencies.
    rustc_flags = [f"--remap-path-prefix={cargo_home}=cargo"]
    flags = ["--release", f"--target={triple}"]
    if platform.system() == "Windows":
        # Otherwise the executable needs the Visual C++ runtime.
        rustc_flags.append("-Ctarget-feature=+crt-static")
    if platform.system() == "Linux":
        # zig links against glibc 2.17, and maturin fails if a newer symbol remains.
        install_tools(ZIG)
        flags += ["--zig", "--compatibility=manylinux2014"]
    os.environ["CARGO_ENCODED_RUSTFLAGS"] = "\x1f".join(rustc_flags)
    return flags


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--out", type=Path, default=TARGET / "dist", help="default: target/dist")
    parser.add_argument(
        "--repository",
        metavar="URL",
        default="",
        help="the GitHub repository that will offer these files; `concord init` refers to it",
    )
    parser.add_argument(
        "--profile",
        help="build only the wheel and the npm packages, with this Cargo profile, for this machine",
    )
    options = parser.parse_args()
    out: Path = options.out.resolve()
    out.mkdir(parents=True, exist_ok=True)
    os.environ["CONCORD_RELEASE"] = options.repository.rstrip("/").removesuffix(".git")
    triple = run("rustc", "--print=host-tuple").strip()
    is_complete = options.profile is None

    install_tools(MATURIN)
    flags = [f"--profile={options.profile}", "--compatibility=linux"]
    if is_complete:
        # This comes first, because Cargo refuses uncommitted changes.
        build_crates(out)
        flags = prepare_optimized_build(triple)
    with tempfile.TemporaryDirectory() as temporary:
        work = Path(temporary)
        wheel, light = build_wheel(work / "light", flags)
        shutil.copy(wheel, out)
        build_npm_packages(light, work, out)
        if is_complete:
            # The full build takes the same way, so that maturin links and audits it too.
            _, full = build_wheel(work / "full", [*flags, "--features=default"])
            build_archive(full, triple, work, out)
    for file in sorted(out.iterdir()):
        print(f"{file.stat().st_size / 1e6:6.1f} MB  {file.name}")


if __name__ == "__main__":
    main()
