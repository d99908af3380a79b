import json
import subprocess

import pytest
from helpers import CLASSES, PATIENCE, TINY, until

import convoy
from convoy import _programs

JOB = {name: value for name, value in TINY.items() if name != "threads"}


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


def test_jobs(addr, photos, run, files):
    cluster = {"addr": addr, "timeout": f"{PATIENCE}s"}
    paths = sorted(photos.glob("*/*"))
    job = convoy.submit(data=paths, labels=[path.parent.name for path in paths], **JOB, **cluster)
    with job.model() as model:
        assert (job.phase, job.digest) == ("finished", run.digest)
        assert model.predict(files).labels == CLASSES
        assert model.evaluate().test_accuracy == job.test_accuracy
    again = convoy.job(job.job, **cluster)
    assert len(again.history) == 3 and again.plot().content
    with again.model("model.safetensors") as model:
        assert model.predict(files) == run.predict(files)

    endless = convoy.submit(data=photos, **JOB | {"epochs": 10_000}, **cluster)
    assert endless.pause().phase in ("pausing", "paused")
    until(lambda: endless.status().phase == "paused")
    assert endless.resume().phase != "paused"
    assert endless.cancel().phase == "cancelled"
    with pytest.raises(convoy.Cancelled):
        endless.wait()
    with pytest.raises(convoy.Error, match="no-such-job"):
        convoy.job("no-such-job", **cluster)
