"""Tests the build hook without compiling. tools/python-test.sh installs what it builds."""

import importlib.util
import os
import struct
import subprocess
from pathlib import Path

import pytest
from packaging import tags

TOP = Path(__file__).resolve().parents[2]
spec = importlib.util.spec_from_file_location("hatch_build", TOP / "python" / "hatch_build.py")
hook = importlib.util.module_from_spec(spec)
spec.loader.exec_module(hook)

needs_shell = pytest.mark.skipif(os.name == "nt", reason="runs shell scripts")


@pytest.fixture(autouse=True)
def plain_environment(monkeypatch):
    for name in "VERSION", "CONVOY_BUILD_VERSION":
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", os.devnull)


def git(folder, *arguments):
    identity = ["-c", "user.name=test", "-c", "user.email=test@localhost"]
    subprocess.run(["git", *identity, *arguments], cwd=folder, check=True, capture_output=True)


@needs_shell
def test_the_version_is_that_of_the_other_packages(tmp_path):
    def version(folder):
        script = subprocess.check_output([TOP / "tools" / "version.sh"], cwd=folder, text=True).strip()
        assert hook.release(folder) == script
        return script

    source = tmp_path / "source"
    source.mkdir()
    assert version(source) == "0.0.0"
    git(source, "init")
    git(source, "commit", "--allow-empty", "--message", "first")
    assert version(source).startswith("0.0.0+1.g")
    git(source, "tag", "v1.2.3-rc.1")
    assert version(source) == "1.2.3-rc.1"
    (source / "file").touch()
    assert version(source).endswith(".dirty")
    git(source, "add", "file")
    git(source, "commit", "--message", "second")
    assert version(source).startswith("1.2.3-rc.1+1.g")
    git(tmp_path, "clone", "--depth", "1", source.as_uri(), "shallow")
    assert version(tmp_path / "shallow").startswith("0.0.0+1.g")
    (source / "archive").mkdir()  # unpacked inside an unrelated repository
    assert version(source / "archive") == "0.0.0"


def test_a_given_version_is_checked(monkeypatch):
    monkeypatch.setenv("CONVOY_BUILD_VERSION", "v2.0.0")
    assert hook.release() == "2.0.0"
    monkeypatch.setenv("CONVOY_BUILD_VERSION", "2.0 final")
    with pytest.raises(SystemExit, match="such as v1.2.3"):
        hook.release()


@pytest.mark.parametrize(
    ("release", "want"),
    [
        ("1.2.3", "1.2.3"),
        ("1.2.3+4.gabc1234.dirty", "1.2.3+4.gabc1234.dirty"),
        ("1.2.3-rc.1", "1.2.3rc1"),
        ("1.2.3-beta2+4.gabc1234", "1.2.3b2+4.gabc1234"),
        ("1.2.3-1", "1.2.3.dev0+1"),  # PEP 440 would read a post-release
        ("1.2.3-nightly.7+4.gabc1234", "1.2.3.dev0+nightly.7.4.gabc1234"),
    ],
)
def test_versions_follow_pep_440(release, want):
    assert hook.pep440(release) == want


@needs_shell
@pytest.mark.parametrize(
    ("script", "cause"),
    [
        (None, "not on the PATH"),
        ("echo go version go1.19.8 linux/amd64", "is Go 1.19.8, which is too old"),
        ("echo go: toolchain not available >&2; exit 1", "toolchain not available"),
    ],
)
def test_an_unfit_go_is_refused_with_the_remedy(tmp_path, monkeypatch, script, cause):
    if script:
        (tmp_path / "go").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "go").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(SystemExit, match=f"{cause}.*install Go 1[.0-9]+ or later .* or install a wheel"):
        hook.find_go()


def test_the_folder_python_alone_is_refused(tmp_path, monkeypatch):
    monkeypatch.setattr(hook, "TOP", tmp_path)
    with pytest.raises(SystemExit, match="a whole checkout"):
        hook.find_go()


@pytest.mark.parametrize(("system", "arch"), [("darwin-amd64", "x86_64"), ("darwin-arm64", "arm64")])
def test_a_wheel_needs_the_macos_of_its_programs(tmp_path, system, arch):
    header = struct.pack("<8I", 0xFEEDFACF, 0, 0, 2, 2, 48, 0, 0)
    uuid = struct.pack("<2I16x", 0x1B, 24)
    build_version = struct.pack("<6I", 0x32, 24, 1, 13 << 16, 15 << 16, 0)
    (tmp_path / "coordinator").write_bytes(header + uuid + build_version)
    tag = hook.platform(system, tmp_path, native=False)
    assert tag in tags.mac_platforms((13, 0), arch)
    assert tag not in tags.mac_platforms((12, 0), arch)


def test_a_wheel_for_this_machine_always_installs(tmp_path):
    assert hook.platform("freebsd-riscv64", tmp_path, native=True) in tags.platform_tags()


@needs_shell
@pytest.mark.parametrize(
    ("accepted", "want_tag", "want_build"),
    [
        ("manylinux_2_17_x86_64", "manylinux_2_17_x86_64.manylinux2014_x86_64", "linux -tags="),
        ("musllinux_1_1_x86_64", "musllinux_1_1_x86_64", "linux -tags=static"),
    ],
)
def test_only_the_programs_for_glibc_link_it(tmp_path, monkeypatch, accepted, want_tag, want_build):
    monkeypatch.setattr(hook, "platform_tags", lambda: [accepted, "linux_x86_64"])
    go = tmp_path / "go"
    go.write_text('#!/bin/sh\necho "$GOOS $2" >"$0.arguments"\n')
    go.chmod(0o755)
    system = hook.native_system("linux-amd64")
    hook.compile_programs(str(go), system, tmp_path)
    assert (tmp_path / "go.arguments").read_text().strip() == want_build
    assert hook.platform(system, tmp_path, native=True) == want_tag
