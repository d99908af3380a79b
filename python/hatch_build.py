"""Hatchling's build hook: compiles both programs with Go, into the wheel's scripts folder.

CONVOY_BUILD_SYSTEM, such as windows-arm64, builds the wheel for another system.
CONVOY_BUILD_VERSION, such as 1.2.3, replaces the version of the checkout.
"""

import os
import re
import shutil
import struct
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any, NoReturn

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from packaging.tags import platform_tags
from packaging.version import Version

TOP = Path(__file__).resolve().parent.parent

# The programs for Linux link glibc, to load a GPU's driver. Those for musl are static, and cannot use a GPU.
PLATFORMS = {
    "linux-amd64": "manylinux_2_17_x86_64.manylinux2014_x86_64",
    "linux-arm64": "manylinux_2_17_aarch64.manylinux2014_aarch64",
    "musl-amd64": "musllinux_1_1_x86_64",
    "musl-arm64": "musllinux_1_1_aarch64",
    "darwin-amd64": "macosx_{macos}_0_x86_64",
    "darwin-arm64": "macosx_{macos}_0_arm64",
    "windows-amd64": "win_amd64",
    "windows-arm64": "win_arm64",
}


def refuse(message: str) -> NoReturn:
    """Ends the build without a traceback, so that the message is the last line that pip shows."""
    sys.exit(f"convoy: {message}")


def ask(command: list[str], folder: Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, cwd=folder, capture_output=True, encoding="utf-8", errors="replace", check=False)


def release(top: Path = TOP) -> str:
    """Returns what tools/version.sh prints. That script needs bash, which Windows lacks."""
    version = os.environ.get("CONVOY_BUILD_VERSION") or describe(top) or "0.0.0"
    if not re.fullmatch(r"v?[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.]+)?(\+[0-9A-Za-z.]+)?", version):
        refuse(f"version {version}: want a tag or CONVOY_BUILD_VERSION such as v1.2.3 or v1.2.3-rc.1")
    return version.removeprefix("v")


def describe(top: Path) -> str:
    """Returns the version according to git, or nothing if git cannot read the folder."""

    def git(*arguments: str) -> str:
        done = ask(["git", *arguments], top)
        return done.stdout.strip() if done.returncode == 0 else ""

    if not ((top / ".git").exists() and shutil.which("git")):
        return ""
    commit = git("rev-parse", "--short", "HEAD")
    if not commit:
        return ""
    tag = git("describe", "--tags", "--abbrev=0", "--match", "v[0-9]*.[0-9]*.[0-9]*")
    commits = git("rev-list", "--count", f"{tag}..HEAD" if tag else "HEAD")
    dirty = ".dirty" if git("status", "--porcelain") else ""
    if commits == "0" and not dirty:
        return tag
    return f"{tag or '0.0.0'}+{commits}.g{commit}{dirty}"


def pep440(version: str) -> str:
    """Spells a release for Python. A pre-release that PEP 440 does not know becomes a development release."""
    public, _, local = version.partition("+")
    numbers, _, pre = public.partition("-")
    if pre and not re.fullmatch(r"(alpha|beta|rc|dev)(\.?[0-9]+)?", pre):
        public, local = f"{numbers}.dev0", f"{pre}.{local}"
    local = ".".join(part for part in local.split(".") if part)
    return str(Version(f"{public}+{local}" if local else public))


def find_go() -> tuple[str, str]:
    """Returns the go command and the system on which it runs. Refuses a Go that cannot build the source."""
    module = TOP / "go.mod"
    needed = re.search(r"^go (\S+)", module.read_text("utf-8"), re.MULTILINE) if module.is_file() else None
    if not needed:
        refuse(f"{TOP} does not have Convoy's Go source: install from the folder python of a whole checkout")
    remedy = f"install Go {needed[1]} or later from https://go.dev/dl/, or install a wheel, which needs no Go"
    go = shutil.which("go")
    if not go:
        refuse(f"the programs are built with Go, which is not on the PATH: {remedy}")
    # Inside the module, Go first switches to a newer toolchain if it may.
    done = ask([go, "version"], TOP)
    found = re.search(r"go version .*?go([0-9]+(?:\.[0-9]+)+).* (\w+)/(\w+)", done.stdout)
    if not found:
        refuse(f"`{go} version` printed {(done.stderr + done.stdout).strip()!r}: {remedy}")
    if Version(found[1]) < Version(needed[1]):
        refuse(f"{go} is Go {found[1]}, which is too old: {remedy}")
    return go, f"{found[2]}-{found[3]}"


def native_system(host: str) -> str:
    """Returns the system of a wheel for this machine, on which Go runs as host. Linux without glibc counts as musl."""
    has_glibc = any(tag.startswith("manylinux") for tag in platform_tags())
    return host if has_glibc else host.replace("linux-", "musl-")


def compile_programs(go: str, system: str, folder: Path) -> None:
    """Compiles with the flags of tools/dist.sh, so that both share Go's build cache."""
    goos, _, goarch = system.partition("-")
    goos, tags = ("linux", "static") if goos == "musl" else (goos, "")
    environment = os.environ | {"CGO_ENABLED": "0", "GOOS": goos, "GOARCH": goarch, "GOWORK": "off"}
    linker = f"-s -w -X convoy/cmd/internal/cli.version=v{release()}"
    command = [go, "build", f"-tags={tags}", "-trimpath", "-buildvcs=false", "-ldflags", linker, "-o", str(folder)]
    if subprocess.call([*command, "./cmd/coordinator", "./cmd/worker"], cwd=TOP, env=environment) != 0:
        refuse(f"Go could not build the programs for {system}: its message is above")


def oldest_macos(program: Path) -> int:
    """Returns the major version of macOS that Go's linker has written into a 64-bit Mach-O file."""
    lc_build_version, offset = 0x32, 32
    content = program.read_bytes()
    (commands,) = struct.unpack_from("<I", content, 16)
    for _ in range(commands):
        kind, size, _, minimum = struct.unpack_from("<4I", content, offset)
        if kind == lc_build_version:
            return int(minimum >> 16)
        offset += size
    refuse(f"{program} does not say which version of macOS it needs")


def platform(system: str, folder: Path, native: bool) -> str:
    """Returns the wheel's platform tag."""
    tags = PLATFORMS.get(system, "")
    if system.startswith("darwin-"):
        tags = tags.format(macos=oldest_macos(folder / "coordinator"))
    # The programs run on this machine even if it has no wheel of ours, or if its Python is emulated.
    accepted = list(platform_tags())
    if native and set(tags.split(".")).isdisjoint(accepted):
        return accepted[0]
    return tags


class ProgramsHook(BuildHookInterface):  # type: ignore[type-arg]
    """Adds the programs to a wheel, also to an editable one."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if self.target_name != "wheel":
            refuse("a source distribution would lack the Go source: build only the wheel, with --wheel")
        other = os.environ.get("CONVOY_BUILD_SYSTEM")
        if other and other not in PLATFORMS:
            refuse(f"CONVOY_BUILD_SYSTEM is {other}: want one of {', '.join(PLATFORMS)}")
        go, host = find_go()
        system = other or native_system(host)
        self.programs = tempfile.TemporaryDirectory(prefix="convoy-programs-")
        folder = Path(self.programs.name)
        compile_programs(go, system, folder)
        build_data["shared_scripts"] = {str(program): program.name for program in sorted(folder.iterdir())}
        build_data["tag"] = f"py3-none-{platform(system, folder, native=not other)}"
        build_data["pure_python"] = False

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self.programs.cleanup()
