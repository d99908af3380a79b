"""A job of a cluster."""

import os
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from . import _child, _handover, _request
from ._errors import Error, bad_input
from ._flags import StrPath
from ._model import Model
from ._records import Caution, Field, Rates, Record, Table, wrap
from ._results import Picture, draw

if TYPE_CHECKING:
    import torch


class Job(Record):
    """A cluster's job. Its fields are those of `job status -o json`, as of the last call that got them."""

    _shown = ("job", "phase", "reason", "step", "steps", "validation_accuracy", "test_accuracy", "digest")

    job = Field[str]()
    phase = Field[str]()
    digest = Field[str | None]()
    test_accuracy = Field[float | None]()
    test_loss = Field[float | None]()
    test_metrics = Field[Record | None]()  # for a regression: mae, rmse and r2
    test_baselines = Field[Record | None]()  # the same for the best constant guess
    images = Field[Record | None]()  # found, trained, held_out, left_out and more
    cautions = Field[Table[Caution]]()
    # With `positive`, these have the sensitivity and the specificity of each split that was evaluated.
    test_rates = Field[Rates | None]()
    validation_rates = Field[Rates | None]()
    pooled_rates = Field[Rates | None]()

    def __init__(self, status: Mapping[str, Any], cluster: Mapping[str, Any], template: bytes | None = None) -> None:
        super().__init__(status)
        self._cluster = dict(cluster)  # the flags that reach it
        self._template = template  # of the module that was submitted

    def _call(self, command: str, flags: Mapping[str, Any]) -> Any:
        return _handover.call(command, self.job, flags=self._cluster | dict(flags))

    def status(self) -> "Job":
        """Fetches the current status, and returns the job."""
        self._fields = self._call("job status", {})
        return self

    def wait(self, **flags: Any) -> "Job":
        """Shows the progress until the job ends, as `job watch` does. An interrupt leaves the job running.

        Raises Error if the job fails, and Cancelled if it is cancelled.
        """
        try:
            self._fields = self._call("job watch", flags)
        except Error as error:
            self._fields = error.result or self._fields
            raise
        return self

    def pause(self) -> "Job":
        self._fields = self._call("job pause", {})
        return self

    def resume(self) -> "Job":
        self._fields = self._call("job resume", {})
        return self

    def cancel(self) -> "Job":
        self._fields = self._call("job cancel", {})
        return self

    @property
    def history(self) -> Table[Record]:
        """The figures of each finished epoch."""
        epochs: Table[Record] = wrap(self._call("job history", {}))
        return epochs

    def plot(self, **flags: Any) -> Picture:
        """Draws the training curves, as `job plot` does."""
        return draw("job plot", self.job, flags=self._cluster | flags)

    def model(self, out: StrPath | None = None, **flags: Any) -> Model:
        """Returns the job's model, after waiting for a job that is queued or running.

        With `out` it is downloaded to that file, as by `job model`. Otherwise each command fetches it.
        """
        if self.status().phase in ("queued", "running"):
            self.wait()
        if out is None:
            return Model(self.job, self._cluster | flags, self._template)
        return Model(self._call("job model", flags | {"out": os.path.abspath(out)})["model_file"], {}, self._template)

    def state_dict(self, module: "torch.nn.Module | None" = None, **flags: Any) -> dict[str, "torch.Tensor"]:
        """Returns the weights of `model()` for PyTorch."""
        return self.model().state_dict(module, **flags)


def submit(*, addr: str | None = None, tls: StrPath | None = None, timeout: str | None = None, **flags: Any) -> Job:
    """Submits a job to a cluster, as `job submit` does, and returns without waiting.

    The keywords are its flags. `data` and `model` are as in `train`.
    """
    if flags.get("sweep") is not None:
        raise bad_input("submit() returns one job, so it takes no sweep=: use `coordinator job sweep`")
    cluster = _cluster(addr, tls, timeout)
    with _request.as_flags(cluster | flags, submit=True) as (plain, template):
        return Job(_child.call("job submit", flags=plain), cluster, template)


def job(name: str, *, addr: str | None = None, tls: StrPath | None = None, timeout: str | None = None) -> Job:
    """Returns a cluster's job, by its ID or its name."""
    cluster = _cluster(addr, tls, timeout)
    return Job(_child.call("job status", name, flags=cluster), cluster)


def _cluster(addr: str | None, tls: StrPath | None, timeout: str | None) -> dict[str, Any]:
    return {"addr": addr, "tls": tls and os.path.abspath(tls), "timeout": timeout}
