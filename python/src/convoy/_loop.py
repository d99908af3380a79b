"""Training that hands control back to the script after each epoch.

One child process trains the whole job, and waits at each epoch's end for a decision. Go's package train
describes what it does with that.
"""

import atexit
import contextlib
import json
import os
import sys
import weakref
from collections.abc import Generator, Iterator, Mapping
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING, Any

from . import _child, _images, _module, _repeats, _request, _run
from ._errors import BadInput, bad_input
from ._notices import caution, note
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

_MENDED_LOOP = """\
    loop = convoy.epochs(…, manual=True)
    for epoch in loop:
        …                   # what came before your loop over the batches
        loop.train_epoch()
        …                   # what came after it
"""

# The last loop that was left unfinished, if any. The same call continues it, although training has changed the module
# and the optimizer. There is only one, because it keeps the script's objects and its temporary files.
_unfinished: list["_Training"] = []
_iterators: "weakref.WeakSet[Generator[int]]" = weakref.WeakSet()


def epochs(*, manual: bool = False, **flags: Any) -> "Epochs":
    """Trains as `train` does, with its keywords, and runs the body of your loop after each epoch.

        loop = convoy.epochs(model=net, data=data, optimizer=optimizer, loss=criterion, epochs=30)
        for epoch in loop:
            scheduler.step(loop.history[-1].validation_loss)

    The loop counts from 0. In its body the module has the epoch's weights, and the next epoch gets the rates that a
    scheduler sets. A loop that sets rates by hand must say where the epoch trains:

        loop = convoy.epochs(model=net, data=data, optimizer=optimizer, loss=criterion, epochs=30, manual=True)
        for epoch in loop:
            optimizer.param_groups[0]["lr"] = 0.1 / (1 + epoch)
            loop.train_epoch()

    The run's job.yaml records the rates. Any other change of the objects raises BadInput.

    Leaving the loop early ends the run with that epoch. The same loop with the same `out` continues it, and so does
    `resume`, which here also takes the module and its optimizer. See docs/reference/scripts.md.
    """
    for keyword, cause in _REFUSED.items():
        if flags.get(keyword):
            raise bad_input(f"epochs() takes no {keyword}=, because {cause}: leave it out, or call train()")
    earlier = next((training for training in _unfinished if training.is_continued_by(flags)), None)
    return Epochs(earlier or _Training(flags), manual)


class Epochs:
    """The epochs of one run, for a `for` loop. Iterating again continues a loop that was left."""

    def __init__(self, training: "_Training", manual: bool) -> None:
        self._training, self._manual = training, manual

    def __iter__(self) -> Iterator[int]:
        # Only the for statement refers to the generator, so leaving the loop closes it at once.
        iterator = self._epochs(sys._getframe(1))
        _iterators.add(iterator)
        return iterator

    def train_epoch(self) -> None:
        """With manual=True, trains the epoch. It stands where the script's loop over the batches was."""
        if not self._manual:
            raise bad_input("this loop trains each epoch before its body: give epochs() manual=True for train_epoch()")
        self._training.train_epoch()

    @property
    def history(self) -> Table[Record]:
        """The figures of each epoch so far, as in `Run.history`."""
        return Table(self._training.history)

    @property
    def run(self) -> Run:
        """The run. After the loop it has the result, as from `train`."""
        if self._training.folder is None:
            raise bad_input("the run has not begun: iterate over the epochs first")
        return self._training.run or Run(self._training.folder)

    def _epochs(self, script: FrameType) -> Generator[int]:
        try:
            yield from self._training.epochs(self._manual, script)
        finally:
            _unfinished[:] = [self._training] if self._training.awaits_same_call() else []


class _Training:
    """A translated job and its progress. Its temporary files last as long as it does, so it can start again."""

    def __init__(self, keywords: Mapping[str, Any]) -> None:
        self.folder: str | None = None
        self.run: Run | None = None  # with its result
        self.history: list[Record] = []
        self.is_complete = False
        self.objects: LoopObjects | None = None
        self._keywords = dict(keywords)
        self._was_interrupted = False
        self._bodies = 0  # the number of the last epoch whose body has begun, counted from 1
        self._rates: dict[str, float] = {}  # that this body has chosen
        self._template: bytes | None = None
        self._child: _child.Child | None = None  # while a loop runs
        self._progress = Progress()
        self._awaited: int | None = None  # the epoch whose body has yet to call train_epoch
        self._script: FrameType | None = None  # in which the loop runs
        self._translate(keywords)

    def _translate(self, keywords: Mapping[str, Any]) -> None:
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

    def epochs(self, manual: bool, script: FrameType) -> Generator[int]:
        if self.is_complete:
            return
        if self.objects and (change := self.objects.change_outside_loop()):
            raise bad_input(f"the script has changed {change} since it called epochs(): call that again")
        self.run, self._was_interrupted, self._progress, self._script = None, False, Progress(), script
        try:
            yield from self._marked_epochs() if manual else self._unmarked_epochs()
        finally:
            if self._child:
                self._child.kill()
            self._child = self._script = self._awaited = None
            if self.is_complete and self.run:
                _run.conclude(self.run, self._progress, self._keywords)

    def _unmarked_epochs(self) -> Generator[int]:
        """Each body follows its epoch's training."""
        self._start()
        while end := self._end:
            if not self._is_decided(end):
                self._show_end()
                yield from self._run_body(end["epochs"] - 1, manual=False)
            self._train()
        self._show_end()
        if self._has_trained():
            yield from self._run_body(self._bodies - 1, manual=False)

    def _marked_epochs(self) -> Generator[int]:
        """Each body calls train_epoch. A new job starts only then, so that it has what the first body has set."""
        if self.objects is None or self._may_continue_a_run():
            self._start()
        if self.is_complete and not self._has_trained():
            self._show_end()
            return
        if (end := self._end) and end["starts"] and end["epochs"] != self._bodies:
            self._show_start(end)
        while True:
            # A continued run may already have trained the epoch.
            if end := self._end:
                self._awaited = end["epochs"] if self._is_decided(end) else end["epochs"] - 1
            else:
                self._awaited = self.run.epochs - 1 if self.run else 0
            yield from self._run_body(self._awaited, manual=True)
            if not self._end:
                return

    def train_epoch(self) -> None:
        if self._awaited is None:
            raise bad_input("call train_epoch() once in each pass of `for epoch in loop`")
        epoch, self._awaited = self._awaited, None
        with self._stopping_at_refusal():
            if self.objects:
                self.objects.stop_watching()
                if self._child is None:
                    self._start_new_job()
                self.objects.check_body()
                self.objects.check_start_of_epoch()
            end = self._end
            if self.objects and end and self._is_decided(end):
                coming = end["rates"] and end["rates"] | self._rates
                self._rates = self.objects.new_rates(coming, ends_epoch=False) or self._rates
        if end and self._is_decided(end):
            self._train()
        self._show_end()
        self._watch(epoch)

    def _start_new_job(self) -> None:
        assert self.objects
        self.objects.check_replacements()
        self.objects.check_training_mode()
        if self.objects.differs_from_job():
            with self.objects.with_shown_rates():
                self._translate(self._keywords)
        self._start()

    def _may_continue_a_run(self) -> bool:
        out = self._keywords.get("out")
        names_job = self._keywords.get("resume") is not None or self._keywords.get("job") is not None
        return names_job or self.folder is not None or (out is not None and Path(out, "job.yaml").exists())

    @property
    def _end(self) -> Mapping[str, Any] | None:
        """Go's train.EpochEnd, if the child waits for a decision."""
        return self._child.epoch if self._child else None

    def _is_decided(self, end: Mapping[str, Any]) -> bool:
        """Reports whether the body of the last trained epoch has had its turn, or there is no such epoch."""
        return bool(end["starts"] or end["epochs"] == self._bodies)

    def _has_trained(self) -> bool:
        """The child announces no folder if the run had finished before. The user is told of that."""
        if self._child and self._child.folder:
            return True
        note("finished_loop", "the loop has no epochs left", "name another folder in out= to train again")
        return False

    def _start(self) -> None:
        flags = self._flags | {"epoch_loop": True, "epoch_weights": self._weights if self.objects else None}
        if self.folder and not _run.resumes_in_place(flags, self.folder):
            flags["out"] = self.folder
        self._weights.unlink(missing_ok=True)
        self._child = _child.Child(_child.command_line(["train", "--output=json"], [], flags))
        self._await_epoch()

    def _train(self) -> None:
        """Sends the waiting child its rates, and waits for the next epoch."""
        assert self._child
        self._child.request([json.dumps({"rates": self._rates})])
        self._await_epoch()

    def _await_epoch(self) -> None:
        """Waits until the child has an `epoch`, or the run its result."""
        child = self._child
        assert child
        try:
            result = child.result(self._progress)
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
        if child.epoch is None:
            self._take_result(child, result)
            self.is_complete = True
            return
        if child.epoch["epochs"] != self._bodies:
            self._rates = {}
        if new := child.epoch["history"]:  # a new child begins with the first epoch again
            while self.history and self.history[-1].epoch >= new[0]["epoch"]:
                self.history.pop()
            self.history += map(Record, new)

    def _show_end(self) -> None:
        """Takes the script's objects to the end of the epoch that has just been trained."""
        end = self._end or {"epochs": self.run.epochs if self.run else 0, "last_rates": None, "rates": None}
        self._bodies = end["epochs"]
        if self.objects:
            state = self.run.state_dict() if self.run else _module.state_dict(self._weights, self._template)
            self.objects.show_end(state, end["epochs"], end["last_rates"], end["rates"])
            _repeats.remember(state, _repeats.draws_of(self._flags))

    def _show_start(self, end: Mapping[str, Any]) -> None:
        if self.objects:
            state = _module.state_dict(self._weights, self._template) if self._weights.exists() else None
            self.objects.show_start(state, end["epochs"], end["rates"])

    def _watch(self, epoch: int) -> None:
        if self.objects and self._script:
            self.objects.watch(epoch, self._script)

    def _run_body(self, epoch: int, manual: bool) -> Generator[int]:
        """Yields an epoch, and takes the rates that the body has left for the next one."""
        self._watch(epoch)
        try:
            try:
                yield epoch
            finally:
                if self.objects:
                    self.objects.stop_watching()
        except BaseException:  # a break and an exception in the body both arrive here
            self._leave_body(manual)
            raise
        with self._stopping_at_refusal():
            if self._awaited is not None:
                raise bad_input(f"with manual=True, each pass of the loop must call train_epoch():\n\n{_MENDED_LOOP}")
            if self.objects and not (manual and self.is_complete):
                self._finish_body(self.objects, manual)

    def _finish_body(self, objects: "LoopObjects", manual: bool) -> None:
        objects.check_body(may_load_weights=self.is_complete)
        if not manual and (change := objects.unplaced_change()):
            raise bad_input(
                f"the loop {change}, but Convoy cannot tell whether that comes before or after the epoch's training. "
                f"Mark the place of the training:\n\n{_MENDED_LOOP}"
            )
        if end := self._end:
            objects.check_end_of_epoch()
            self._rates = objects.new_rates(end["rates"], ends_epoch=True)

    def _leave_body(self, manual: bool) -> None:
        """Ends the run, which keeps the rates for its resumption. Python would discard an exception from here."""
        if self.objects and not manual and (change := self.objects.unplaced_change()):
            caution(
                "unplaced_change",
                f"the loop {change} in its last pass, which has had no effect on the training",
                "if that comes before the epoch's training, use manual=True and train_epoch()",
            )
        if self.objects and (end := self._end) and self._awaited is None:
            with contextlib.suppress(BadInput):  # they cannot affect the epochs that were trained
                self._rates = self.objects.new_rates(end["rates"], ends_epoch=True)
        self._stop()

    @contextlib.contextmanager
    def _stopping_at_refusal(self) -> Iterator[None]:
        try:
            yield
        except BadInput as error:
            self._stop()
            if self.run is None:
                raise
            text = str(error) + ("\n" if str(error).endswith("\n") else ". ")
            text += f"The run has ended after epoch {self.run.epochs}"
            if not self.is_complete:
                text += (
                    ": start another one from the module's weights, "
                    f"or continue it without that change, with resume={self.folder!r}"
                )
            raise bad_input(text) from None

    def _stop(self) -> None:
        """Ends the run with the epoch at whose end the child waits."""
        child = self._child
        if child is None or child.epoch is None or not child.alive():  # which it is not for a forked process
            return
        if child.epoch["starts"] and child.epoch["last_rates"] is None and not self.history:  # nothing is trained
            child.epoch = None
            child.kill()
            return
        child.request([json.dumps({"rates": self._rates, "stop": True})])
        _run.conclude(self._take_result(child, child.result(self._progress)), self._progress, self._keywords)

    def _take_result(self, child: _child.Child, result: Mapping[str, Any]) -> Run:
        self.run = _run.with_result(child, self._flags, result)
        self.folder, self.history = os.fspath(self.run.path), list(map(Record, result["history"]))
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
