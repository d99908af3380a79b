"""Training that hands control back to the script after each epoch.

One child process trains the whole job, and waits at each epoch's end for a decision. Go's package train
describes what it does with that.
"""

import atexit
import contextlib
import json
import os
import weakref
from collections.abc import Generator, Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from . import _child, _images, _module, _repeats, _request, _run
from ._errors import BadInput, bad_input
from ._notices import note
from ._progress import Progress
from ._records import Record, Table
from ._run import Run

if TYPE_CHECKING:
    from ._script.loop_objects import LoopObjects
    from ._script.optimizers import Update

_REFUSED = {
    "folds": "cross-validation trains several models, and a loop follows one",
    "sweep": "a sweep trains several models, and a loop follows one",
    "distributed": "each task would run its own loop",
    "dry_run": "a dry run has no epochs",
}

# The last loop that was left unfinished, if any. The same call continues it, although training has changed the module
# and the optimizer. There is only one, because it keeps the script's objects and its temporary files.
_unfinished: list["_Training"] = []
_iterators: "weakref.WeakSet[Generator[int]]" = weakref.WeakSet()


def epochs(**flags: Any) -> "Epochs":
    """Trains as `train` does, with its keywords, and runs the body of your loop after each epoch.

        loop = convoy.epochs(model=net, data=data, optimizer=optimizer, loss=criterion, epochs=30)
        for epoch in loop:
            scheduler.step(loop.history[-1].validation_loss)

    The loop counts from 0. In its body the module has the epoch's weights, and the next epoch gets the rates that the
    optimizer has afterwards. The run's job.yaml records them. Any other change of the objects raises BadInput.

    Leaving the loop early ends the run with that epoch. The same loop with the same `out` continues it, and so does
    `resume`, which here also takes the module and its optimizer. See docs/reference/scripts.md.
    """
    for keyword, cause in _REFUSED.items():
        if flags.get(keyword):
            raise bad_input(f"epochs() takes no {keyword}=, because {cause}: leave it out, or call train()")
    earlier = next((training for training in _unfinished if training.is_continued_by(flags)), None)
    return Epochs(earlier or _Training(flags))


class Epochs:
    """The epochs of one run, for a `for` loop. Iterating again continues a loop that was left."""

    def __init__(self, training: "_Training") -> None:
        self._training = training

    def __iter__(self) -> Iterator[int]:
        # Only the for statement refers to the generator, so leaving the loop closes it at once.
        iterator = self._epochs()
        _iterators.add(iterator)
        return iterator

    @property
    def history(self) -> Table[Record]:
        """The figures of each epoch so far, as in `Run.history`."""
        return Table(map(Record, self._training.history))

    @property
    def run(self) -> Run:
        """The run. After the loop it has the result, as from `train`."""
        if self._training.folder is None:
            raise bad_input("the run has not begun: iterate over the epochs first")
        return self._training.run or Run(self._training.folder)

    def _epochs(self) -> Generator[int]:
        try:
            yield from self._training.epochs()
        finally:
            _unfinished[:] = [self._training] if self._training.awaits_same_call() else []


class _Training:
    """A translated job and its progress. Its temporary files last as long as it does, so it can start again."""

    def __init__(self, keywords: Mapping[str, Any]) -> None:
        self.folder: str | None = None
        self.run: Run | None = None  # with its result
        self.history: list[dict[str, Any]] = []
        self.is_complete = False
        self.objects: LoopObjects | None = None
        self._keywords = dict(keywords)
        self._was_interrupted = False
        self._bodies = 0  # the number of the last epoch whose body has begun, counted from 1
        self._rates: dict[str, float] = {}  # that this body has chosen
        self._template: bytes | None = None
        with contextlib.ExitStack() as files:
            self._weights = Path(files.enter_context(_images.scratch()), "epoch.safetensors")
            if _module.is_module(keywords.get("model")):
                self._translate_script(keywords, files)
            else:
                self._flags, _ = files.enter_context(_request.as_flags(keywords))
            weakref.finalize(self, _remove_files, files.pop_all(), os.getpid())

    def _translate_script(self, keywords: Mapping[str, Any], files: contextlib.ExitStack) -> None:
        from ._script import loop_objects

        schedule, _ = loop_objects.split_schedule(keywords.get("schedule"))
        flags = {**keywords, "schedule": schedule}
        loop_objects.check_rates(flags)
        updates: list[Update] = []
        if keywords.get("resume") is None:
            self._flags, self._template = files.enter_context(_request.as_flags(flags, for_loop=updates.append))
            _repeats.note_repeat(keywords["model"], self._flags)
        else:
            self._flags, _ = files.enter_context(_request.as_flags(_without_objects(flags)))
            self._template = _module.stored_template(keywords["resume"])
        if self._template is None:
            raise bad_input(f"{os.fspath(keywords['resume'])} is not the run of a module: leave out model=")
        self.objects = loop_objects.LoopObjects(keywords, self._template, updates[0] if updates else None)

    def awaits_same_call(self) -> bool:
        """Without `out`, a loop that its body has left is over, and the same call begins a new run."""
        names_folder = self._keywords.get("out") is not None or self._keywords.get("resume") is not None
        return (names_folder or self._was_interrupted) and not self.is_complete

    def is_continued_by(self, keywords: Mapping[str, Any]) -> bool:
        if self.folder is None or not os.path.isdir(self.folder) or not _same(keywords, self._keywords):
            return False
        return self.objects is None or self.objects.change_outside_loop() is None

    def epochs(self) -> Generator[int]:
        if self.is_complete:
            return
        if self.objects and (change := self.objects.change_outside_loop()):
            raise bad_input(f"the script has changed {change} since it called epochs(): call that again")
        flags = self._flags | {"epoch_loop": True, "epoch_weights": self._weights if self.objects else None}
        if self.folder and not _run.resumes_in_place(flags, self.folder):
            flags["out"] = self.folder
        self.run, self._was_interrupted = None, False
        progress = Progress()
        with _child.Child(_child.command_line(["train", "--output=json"], [], flags)) as child:
            result = self._await_epoch(child, progress)
            while child.epoch is not None:
                yield from self._run_body(child, child.epoch, progress)
                result = self._await_epoch(child, progress)
        run = self._take_result(child, result)
        self.is_complete = True
        if self.objects:
            self.objects.before_body(run.state_dict(), run.epochs, None, None)
        try:
            if child.folder:
                yield run.epochs - 1
            else:
                note("finished_loop", "the loop has no epochs left", "name another folder in out= to train again")
        finally:
            _run.conclude(run, progress, self._keywords)

    def _await_epoch(self, child: _child.Child, progress: Progress) -> Any:
        """Waits until the child sets its `epoch`, or else returns the run's result."""
        try:
            return child.result(progress)
        except KeyboardInterrupt:
            self._was_interrupted = True
            raise
        except BadInput as error:
            if self.objects and "has another run" in error.message:
                error.message += "; or continue that run with epochs(resume=…, model=…, optimizer=…)"
                error.args = (error.message,)
            raise
        finally:
            if child.folder and child.folder != self.folder and os.path.isdir(child.folder):
                self.folder = child.folder
                if self._template:
                    _module.store_template(child.folder, self._template)

    def _run_body(self, child: _child.Child, end: Mapping[str, Any], progress: Progress) -> Generator[int]:
        """Yields the epoch at whose end the child waits, and sends it the decision."""
        self.history = end["history"]
        if end["epochs"] == self._bodies:  # an interrupt came right after this epoch's body
            child.request([json.dumps({"rates": self._rates})])
            return
        self._bodies, self._rates = end["epochs"], {}
        try:
            if self.objects:
                state = _module.state_dict(self._weights, self._template)
                self.objects.before_body(state, end["epochs"], end["last_rates"], end["rates"])
                _repeats.remember(state, _repeats.draws_of(self._flags))
                del state
            yield end["epochs"] - 1
        except BaseException:
            # A break and an exception in the body both arrive here. The run keeps the rates for its resumption.
            with contextlib.suppress(BadInput):  # they cannot affect the epochs that were trained
                self._rates = self.objects.new_rates(end["rates"]) if self.objects else {}
            self._stop(child, progress)
            raise
        try:
            if self.objects:
                self._rates = self.objects.new_rates(end["rates"])
                self.objects.check_body()
        except BadInput as error:
            self._stop(child, progress)
            raise bad_input(
                f"{error}. The run has ended after epoch {end['epochs']}: start another one from the module's "
                f"weights, or continue it without that change, with resume={self.folder!r}"
            ) from None
        child.request([json.dumps({"rates": self._rates})])

    def _stop(self, child: _child.Child, progress: Progress) -> None:
        """Ends the run with the epoch at whose end the child waits."""
        if child.alive():  # which it is not for a forked process, such as a loader's worker
            child.request([json.dumps({"rates": self._rates, "stop": True})])
            _run.conclude(self._take_result(child, child.result(progress)), progress, self._keywords)

    def _take_result(self, child: _child.Child, result: Mapping[str, Any]) -> Run:
        self.run = _run.with_result(child, self._flags, result)
        self.folder, self.history = os.fspath(self.run.path), result["history"]
        return self.run


def _without_objects(keywords: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the keywords for resuming a run. The loop only updates the module and the optimizer."""
    for name in "data", "loss", "schedule":
        if not isinstance(keywords.get(name), str | os.PathLike | None):
            raise bad_input(f"resume= continues a run with its own {name}: leave out {name}=")
    optimizer = keywords.get("optimizer")
    return {**keywords, "model": None, "optimizer": optimizer if isinstance(optimizer, str) else None}


def _same(a: Any, b: Any) -> bool:
    """Compares plain values by equality, and a script's objects by identity."""
    if isinstance(a, Mapping) and isinstance(b, Mapping):
        return a.keys() == b.keys() and all(_same(value, b[key]) for key, value in a.items())
    if isinstance(a, list | tuple) and isinstance(b, list | tuple):
        return len(a) == len(b) and all(map(_same, a, b, strict=True))
    return a is b or isinstance(a, str | int | float | os.PathLike) and type(a) is type(b) and a == b


def _remove_files(files: contextlib.ExitStack, owner: int) -> None:
    if owner == os.getpid():  # a forked process must leave them to its parent
        files.close()


@atexit.register
def _close_iterators() -> None:
    """Ends the loops that a script drives with next(), while the threads that read their children still run."""
    for iterator in list(_iterators):
        iterator.close()
