import pytest
from helpers import CLASSES, PATIENCE, TINY, until

import convoy

JOB = {name: value for name, value in TINY.items() if name != "threads"}


def test_a_sweep_is_not_a_job():
    with pytest.raises(convoy.BadInput, match="coordinator job sweep"):
        convoy.submit(sweep="sweep.yaml")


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
