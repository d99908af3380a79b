"""Tests how the package finds its programs, in the layouts that installers make."""

import os
import shutil
import subprocess
import sys

import pytest

from convoy import _programs

WORKER = "worker.exe" if os.name == "nt" else "worker"


def touch(file):
    file.parent.mkdir(parents=True, exist_ok=True)
    file.touch(0o755)
    return file


def install(packages, recorded):
    """Lays out a wheel whose installer has recorded the worker in a folder."""
    shutil.copy(_programs.__file__, touch(packages / "convoy" / "_programs.py"))
    touch(packages / "convoy-1.dist-info" / "METADATA").write_text("Name: convoy\nVersion: 1\n")
    touch(packages / "convoy-1.dist-info" / "RECORD").write_text(f"{recorded}/{WORKER},,\n")


def find(packages, **variables):
    """Returns what a Python without other packages finds, or its error."""
    environment = os.environ | {"PYTHONPATH": str(packages), "CONVOY_BIN": ""} | variables
    command = [sys.executable, "-S", "-c", "from convoy._programs import path; print(path('worker'))"]
    done = subprocess.run(command, cwd=packages, env=environment, capture_output=True, text=True, check=False)
    return (done.stdout + done.stderr).splitlines()[-1]


def test_an_environment_or_a_user_folder(tmp_path):
    packages = tmp_path / "lib" / "python" / "site-packages"
    install(packages, "../../../bin")
    worker = touch(tmp_path / "bin" / WORKER)
    assert find(packages) == str(worker)


def test_a_target_folder_whose_record_leads_elsewhere(tmp_path):
    packages = tmp_path / "project" / "vendor"
    install(packages, "../../bin")
    touch(tmp_path / "bin" / WORKER)
    worker = touch(packages / "bin" / WORKER)
    assert find(packages) == str(worker)


def test_a_missing_program_is_not_taken_from_the_path(tmp_path):
    install(tmp_path / "packages", "../bin")
    touch(tmp_path / "unrelated" / WORKER)
    error = find(tmp_path / "packages", PATH=str(tmp_path / "unrelated"))
    assert error.startswith("FileNotFoundError") and "install a wheel" in error


def test_convoy_bin_decides(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("CONVOY_BIN", "programs")
    with pytest.raises(FileNotFoundError, match="set CONVOY_BIN to the folder"):
        _programs.path("worker")
    worker = touch(tmp_path / "programs" / WORKER)
    assert _programs.path("worker") == worker
