"""The tests run the real programs: those of the installed package, or those in CONVOY_BIN."""

import json
import os
import subprocess

import pytest
from helpers import TINY, until, write_photos

import convoy
from convoy import _programs


@pytest.fixture(scope="session", autouse=True)
def own_settings(tmp_path_factory):
    """Keeps the user's login, cache and settings out of the tests."""
    with pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.startswith("CONVOY_") and name != "CONVOY_BIN"]:
            patch.delenv(name)
        if folder := os.environ.get("CONVOY_BIN"):
            patch.setenv("CONVOY_BIN", os.path.abspath(folder))
        patch.setenv("CONVOY_CONFIG", str(tmp_path_factory.mktemp("login")))
        patch.setenv("CONVOY_USER_CACHE", "off")
        patch.setenv("IPYTHONDIR", str(tmp_path_factory.mktemp("ipython")))
        yield


@pytest.fixture(autouse=True)
def own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="session")
def photos(tmp_path_factory):
    return write_photos(tmp_path_factory.mktemp("sets") / "-my photos, é")


@pytest.fixture(scope="session")
def trained(own_settings, photos, tmp_path_factory):
    return convoy.train(data=photos, out=tmp_path_factory.mktemp("runs") / "run", **TINY)


@pytest.fixture
def run(trained):
    """A run that tests must not change."""
    with trained:
        yield trained


@pytest.fixture
def files(photos):
    """One image of each class."""
    return [str(folder / "0.png") for folder in sorted(photos.iterdir())]


@pytest.fixture
def addr(tmp_path):
    """The address of a coordinator with a worker."""
    flags = ["--listen=127.0.0.1:0", "--nats-listen=127.0.0.1:0", "--http=off", "--worker", "--threads=1"]
    log = tmp_path / "serve.log"

    def address():
        assert server.poll() is None, log.read_text()
        lines = [json.loads(line) for line in log.read_text().split("\n")[:-1]]
        return next((line["address"] for line in lines if line["msg"] == "serving"), None)

    command = [_programs.path("coordinator"), "serve", "--min-free=1MB", *flags]
    with log.open("w") as stderr, subprocess.Popen(command, stderr=stderr) as server:
        try:
            yield until(address)
        finally:
            server.kill()
