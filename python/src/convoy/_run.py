"""Training on this machine, and the folder that it leaves."""

import json
import os
from collections.abc import Hashable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from . import _child, _format, _module, _repeats, _request, _suspects
from ._errors import BadInput, Error, bad_input
from ._flags import StrPath
from ._model import Model, version_of
from ._progress import Progress, in_notebook, muted
from ._records import Caution, Field, Rates, Record, Table, wrap
from ._results import Picture, draw

if TYPE_CHECKING:
    import torch

# The folders of this process's interrupted runs, by their working directory and command line.
_interrupted: dict[tuple[str, ...], str] = {}


class Run(Record, Model):
    """A run's folder: its figures, and its model. For a sweep, they are those of the winner.

    Its fields are those of `job status -o json`. After `train` it also has those of `train -o json`.
    """

    _shown = ("path", "name", "data", "phase", "epochs", "validation_accuracy", "test_accuracy", "test_loss", "digest")

    digest = Field[str]()
    test_accuracy = Field[float | None]()
    test_loss = Field[float | None]()
    test_metrics = Field[Record | None]()  # for a regression: mae, rmse and r2
    test_baselines = Field[Record | None]()  # the same for the best constant guess
    validation_accuracy = Field[float | None]()
    validation_loss = Field[float | None]()
    train_loss = Field[float | None]()
    epochs = Field[int]()
    cross_validation = Field[Record | None]()  # with folds: pooled_accuracy, accuracy_interval and more
    images = Field[Record | None]()  # found, trained, held_out, left_out and more; images.csv lists them
    cautions = Field[Table[Caution]]()
    advice = Field[str | None]()
    # With `positive`, these have the sensitivity and the specificity of each split that was evaluated.
    test_rates = Field[Rates | None]()
    validation_rates = Field[Rates | None]()
    pooled_rates = Field[Rates | None]()

    def __init__(self, folder: StrPath, flags: Mapping[str, Any] | None = None) -> None:
        Model.__init__(self, folder, flags)
        Record.__init__(self, {})
        self._version: Hashable = None
        self._draws: list[str] | None = None  # if this process has trained the run
        self._read_status()

    def __hash__(self) -> int:
        return hash(self.digest)

    @property
    def path(self) -> Path:
        """The run's folder."""
        return Path(self._source)

    @property
    def history(self) -> Table[Record]:
        """The figures of each epoch."""
        epochs: Table[Record] = self.get("history") or wrap(_child.call("job history", self._source, flags={}))
        return epochs

    @property
    def class_names(self) -> list[str]:
        """The name of each output, a class or a target. Classes without names have their numbers, as texts."""
        digest = _child.call("job status", self._source, flags={})["recipe"]["data"]["manifest"]
        for path in self.path.glob(f"**/data/manifests/{digest}*"):  # a sweep has it in its trials
            manifest = json.loads(path.read_bytes())
            return manifest.get("class_names") or [str(number) for number in range(manifest["classes"])]
        raise Error(f"{self.path} has lost its folder data: predict(image).classes has the names too")

    @property
    def suspects(self) -> Table[Record]:
        """The labels that `folds` found doubtful, the likeliest first, with file, label, suggested and score.

        For an image from memory, `position` is its index in the training data.
        """
        return _suspects.read(self.path)

    def state_dict(self, module: "torch.nn.Module | None" = None, **flags: Any) -> dict[str, "torch.Tensor"]:
        state = super().state_dict(module, **flags)
        if self._draws is not None:
            _repeats.remember(state, self._draws)
        return state

    def plot(self, **flags: Any) -> Picture:
        """Draws the training curves, as `job plot` does."""
        return draw("job plot", self._source, flags=flags)

    def _read_status(self) -> None:
        version = version_of(self._source)
        status: dict[str, Any] = _child.call("job status", self._source, flags={})
        if status.get("digest") != self.digest or not self._fields:  # another run, or one that has advanced
            self._fields = status
        self._version = version

    def _target(self, flags: Mapping[str, Any]) -> tuple[str, dict[str, Any]]:
        if version_of(self._source) != self._version:
            self._read_status()
        return super()._target(flags)

    def _summary(self) -> dict[str, Any]:
        folds = self.cross_validation._summary() if self.cross_validation else {}
        pooled = {name: value for name, value in folds.items() if name.startswith("pooled_")}
        return {"path": _near(self._source)} | super()._summary() | pooled

    def to_pandas(self) -> Any:
        """Returns a DataFrame of the history."""
        return self.history.to_pandas()


def train(**flags: Any) -> Run:
    """Trains a network on this machine, as `coordinator train` does. The keywords are its flags.

    data        a folder or an archive; (images, labels) as arrays, tensors or lists of images or paths; a DataFrame
                with file, label and optionally split and group; a Dataset or a DataLoader; or a dict of those for
                train, val and test. The default is built-in digits.
    labels      a label for each image of `data`, or the path of a folder's table. Integer k is output k of the
                network, and texts are sorted. Floats that are not whole numbers mean regression.
    targets     for data in memory, asks for regression and names the labels' columns, as in "count" or ["x", "y"]
    target_column  asks for regression on these columns of a DataFrame, or of a folder's table
    positive    of two classes, the one to find; the result then has `test_rates`, with its sensitivity
    classes     for data in memory, the names of the outputs in their order, or their number
    model       a torch.nn.Module, a built-in network such as "resnet18", {"layers": [...]}, or "timm/resnet18.a1_in1k".
                On your own images the default is "auto", which chooses one; `model_choice` in the result says how.
    optimizer, schedule, loss  names, or the objects of a PyTorch script; see docs/reference/scripts.md
    effort      1 to 4 chooses the recipe; higher levels take longer
    pretrained  False trains from scratch, without a download; for a module, it says whether its weights are trained
    weights     a run, a file or a name on Hugging Face to start from
    resize      the side of the images in pixels, or (height, width)
    mean, std   normalise the pixels, as torchvision's Normalize does
    optimizer   a name, or the module's torch.optim object
    schedule    a name, or that object's scheduler; {"scheduler": s, "interval": "step"} says how often it advances
    epochs, batch, lr, seed, threads
    max_steps   shortens the job to a trial of this many training steps
    device      "cpu", "gpu" or "gpu:N", with the same model on each; "cuda" and torch.device("cuda") mean "gpu"
    low_rank    a rank, such as 32: wide layers send low-rank gradients, which suits slow links and changes the model
    draws       how many versions of each training example are stored, if its random code has no translation
    validation  the fraction of the training images to hold out
    folds       cross-validates, and finds `suspects`
    set         any key of a job file, as in {"augment.flip": True}
    out         the run's folder
    resume      a run to continue

    `coordinator train --help` lists all flags.

    An interrupt saves the step, and the same call then continues the run. If `out` already has the run that is
    asked for, the call continues it or returns its result. It never replaces another run.
    To run your own code after each epoch, see `epochs`.
    """
    if flags.get("dry_run"):
        raise bad_input("train() returns a trained run, so it takes no dry_run=: call convoy.dry_run()")
    progress = Progress()
    with _request.as_flags(flags) as (plain, template):
        if template:
            _repeats.note_repeat(flags["model"], plain)
        run = _train_or_continue(plain, template, progress)
    conclude(run, progress, flags)
    return run


def dry_run(**flags: Any) -> Record:
    """Prepares the job of `train` with the same keywords, and trains nothing, as `coordinator train --dry-run` does.

    The result has the `estimated_seconds` of that training on this machine, and all its settings in `job_file`.
    """
    with _request.as_flags(flags) as (plain, _):
        return Record(_child.call("train", flags=plain | {"dry_run": True}, progress=Progress()))


def conclude(run: Run, progress: Progress, flags: Mapping[str, Any]) -> None:
    """Shows a notebook's report of a finished run, or else its advice."""
    if in_notebook() and not flags.get("no_progress"):
        _show_report(run, progress, flags.get("threads"), flags.get("device"))
    elif run.advice:
        progress.message(run.advice + "\n")


def _train_or_continue(flags: dict[str, Any], template: bytes | None, progress: Progress) -> Run:
    temporary: dict[str, Any] = {"weights": "a module", "expect": None} if template else {}
    lasting = flags | temporary | {"notices": None}
    key = (os.getcwd(), *_child.command_line([], [], lasting))
    if folder := _interrupted.pop(key, None):
        try:
            return _train(flags | {"out": folder}, template, key, progress)
        except BadInput:
            pass  # the job file, the weights or the images have changed, so this is a new run
    return _train(flags, template, key, progress)


def _train(flags: Mapping[str, Any], template: bytes | None, key: tuple[str, ...], progress: Progress) -> Run:
    with _child.Child(_child.command_line(["train", "--output=json"], [], flags)) as child:
        try:
            result = child.result(progress)
        except KeyboardInterrupt:
            if child.folder and not resumes_in_place(flags, child.folder):
                _interrupted[key] = child.folder
            raise
        finally:
            if template and child.folder and os.path.isdir(child.folder):
                _module.store_template(child.folder, template)
    return with_result(child, flags, result)


def with_result(child: _child.Child, flags: Mapping[str, Any], result: Mapping[str, Any]) -> Run:
    """Returns the run that a child has finished."""
    # The program announces no folder if the run had finished before.
    run = Run(child.folder or flags.get("out") or os.path.dirname(result.get("model_file", "")) or flags["resume"])
    run._fields |= result
    run._draws = _repeats.draws_of(flags)
    return run


def resumes_in_place(flags: Mapping[str, Any], folder: str) -> bool:
    return flags.get("resume") is not None and os.path.abspath(flags["resume"]) == folder


def _show_report(run: Run, progress: Progress, threads: int | None, device: object) -> None:
    """Replaces the progress by the curves and the worst mistakes."""
    fields = run._fields | (run._fields.get("cross_validation") or {})
    title = _near(run)
    for separator, split in (": ", "test"), (", ", "pooled"):
        if figure := _format.headline(fields, split):
            title += separator + figure
    html = _format.paragraph(title) + (_format.paragraph(run.advice) if run.advice else "")
    try:
        html += run.plot()._repr_html_()
        progress.show(html, title)
        # If there are validation examples, the test examples should not guide the next attempt.
        split = "val" if run.get("validation_examples") else "test"
        plot = run.get("target_kind") == "numbers"
        with muted():  # the training has shown its cautions
            html += run.evaluate(split=split, plot=plot, threads=threads, device=device, no_progress=True)._pictures()
    except Error as error:  # the run is worth more than its pictures
        html += _format.paragraph(str(error))
    progress.show(html, title)


def _near(path: StrPath) -> str:
    """Returns a path relative to the working directory, if it is below that."""
    return os.fspath(path).removeprefix(os.getcwd() + os.sep)
