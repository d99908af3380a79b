"""Replaces data in memory by the path of a file, and decides how long that file stays."""

import contextlib
import os
import secrets
import shutil
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from . import _child, _images, _module, _notices
from ._data import corrections, forms, targets
from ._data.file import ENDING, Meaning, Writer
from ._errors import BadInput, Dropped, Unconfirmed, bad_input
from ._flags import StrPath
from ._notices import detail, note
from ._script.readers import Reader, watching

_PARTIAL = ".partial"
# A partial file that has not grown for so long was left by a killed process.
_ABANDONED_SECONDS = 24 * 3600
# Users want to know of kept files that are so large together.
_NOTABLE_BYTES = 100_000_000
# A run keeps its own copy of the examples, and needs room for its checkpoints and for the rest of the machine.
_COPIES, _RESERVE_BYTES = 2, 1_000_000_000


# Returns the numeric targets of the model that the data is for, and none for a classifier. It may start a process.
ModelTargets = Callable[[], Sequence[str]]


def call(command: str, *operands: StrPath, flags: Mapping[str, Any]) -> Any:
    """Is `_child.call` for flags that the user has typed, which may have data in memory."""
    with on_disk(flags) as plain:
        return _child.call(command, *operands, flags=plain)


@contextlib.contextmanager
def on_disk(
    flags: Mapping[str, Any],
    keep: bool = False,
    model: ModelTargets | None = None,
    weights: ModelTargets = tuple,
    reader: Reader | None = None,
) -> Iterator[dict[str, Any]]:
    """Yields the flags with paths in place of data in memory. Flags without such data stay as they are.

    The files are removed after the block, unless `keep` is set: a run's job.yaml names them, and training the run
    further reads them again. They then lie beside the run, where a user's runs share one file for the same data.
    """
    flags, reader = dict(flags), reader or Reader()
    with contextlib.ExitStack() as stack:

        def hand_over(keyword: str, parts: Sequence[forms.Part], meaning: Meaning) -> Writer:
            folder = _beside_run(flags) if keep else Path(stack.enter_context(_images.scratch()))
            writer, is_new = _write(folder, parts, keyword == "data", meaning)
            flags[keyword] = os.fspath(folder / writer.name)
            if keep and is_new:
                stack.enter_context(_kept_unless_refused(folder / writer.name))
            return writer

        if _has_examples(flags):
            keywords = {name: value for name in forms.KEYWORDS if (value := flags.pop(name, None)) is not None}
            meaning = _meaning(keywords, model)._replace(of_weights=weights, widths=_module.widths(flags.get("model")))
            keywords |= {"targets": meaning.targets}
            writer = _read(flags["data"], keywords, reader, lambda parts: hand_over("data", parts, meaning))
            flags |= _implied(writer, keywords, flags)
        elif flags.get("targets") is not None:
            raise bad_input("targets= is for data in memory: name the columns of a folder's table with target_column=")
        if forms.in_memory(flags.get("unlabelled_data")):
            with watching(flags["unlabelled_data"]):
                hand_over("unlabelled_data", reader.unlabelled(forms.unlabelled(flags["unlabelled_data"])), Meaning())
        yield flags


def examine(flags: Mapping[str, Any], reader: Reader) -> None:
    """Raises the refusals that a few items of the data show. It writes nothing."""
    if _has_examples(flags):
        keywords = {name: flags[name] for name in forms.KEYWORDS if flags.get(name) is not None}
        _read(flags["data"], keywords | {"targets": _meaning(keywords, None).targets}, reader, lambda _: None)


def _read[T](data: Any, keywords: Mapping[str, Any], reader: Reader, use: Callable[[list[forms.Part]], T]) -> T:
    """Passes the data's parts to `use`. It starts again if an item shows that the data must be read in another way."""
    dropping: list[Any] = []
    while True:
        try:
            with watching(data), _notices.dropped_after(Unconfirmed, Dropped):
                return use(reader.labelled(forms.labelled(data, {**keywords, forms.DROPPING: dropping})))
        except Dropped as cause:
            dropping.append(cause.loader)
        except Unconfirmed as cause:
            if not reader.falls_back(cause):
                raise


def _implied(writer: Writer, keywords: Mapping[str, Any], flags: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the flags for the groups and the corrections of the file that has become flags["data"]."""
    implied: dict[str, Any] = {}
    if writer.has_groups:
        implied["group_column"] = "group"
    elif keywords.get("group_column") in forms.GROUPS_WITHOUT_COLUMN:
        implied["group_column"] = keywords["group_column"]
    if flags.get("corrections") is None:
        implied["corrections"] = corrections.from_elsewhere(writer.set_name, Path(flags["data"]).parent, flags)
    return implied


def _meaning(keywords: Mapping[str, Any], model: ModelTargets | None) -> Meaning:
    names = targets.asked_names(keywords.get("targets"))
    numeric = "targets" in keywords or "target_column" in keywords
    if numeric and "classes" in keywords:
        raise bad_input("classes= does not work with regression, whose targets are numbers: leave it out")
    if names or model is None:
        return Meaning(keywords.get("classes"), names if numeric else None)
    return Meaning(keywords.get("classes"), model() or ([] if numeric else None), of_model=True)


def _has_examples(flags: Mapping[str, Any]) -> bool:
    data, labels = flags.get("data"), flags.get("labels")
    found = forms.in_memory(data)
    if found and flags.get("data_dir") is not None:
        raise bad_input("data_dir= does not apply to data in memory: join the folder to each file's path")
    if not found and forms.in_memory(labels) and not _names_tables(labels):
        raise bad_input("labels= in memory need their images: write data=files, labels=labels")
    return found


def _names_tables(labels: Any) -> bool:
    """Labels repeat, and the names of tables do not."""
    return all(isinstance(item, str | os.PathLike) for item in labels) and len(set(labels)) == len(labels)


def _beside_run(flags: Mapping[str, Any]) -> Path:
    run = flags.get("out") or flags.get("resume")
    parent = Path(os.path.abspath(run)).parent if run else None
    if parent is None or (parent.exists() and not os.access(parent, os.W_OK)):
        parent = Path.cwd() / "runs"
    folder = parent / "python-data"
    if hasattr(os, "getuid") and folder.exists() and not os.access(folder, os.R_OK | os.W_OK | os.X_OK):
        return parent / f"python-data-{os.getuid()}"  # the folder is private, and a colleague has made it
    return folder


def _private(path: str, flags: int) -> int:
    """Opens a file that only its owner can read, because nothing tells who may see data in memory."""
    return os.open(path, flags, 0o600)


def _write(folder: Path, parts: Sequence[forms.Part], labelled: bool, meaning: Meaning) -> tuple[Writer, bool]:
    """The file appears whole or not at all. Also reports whether it is new."""
    folder.mkdir(0o700, parents=True, exist_ok=True)
    _remove_abandoned(folder)
    if parts[0].draws:
        _check_space(folder, parts[0].draws)
    partial = folder / f"python-{secrets.token_hex(8)}{_PARTIAL}"
    try:
        with open(partial, "xb", opener=_private) as file:
            writer = Writer(file, labelled)
            writer.write(parts, meaning)
            path = folder / writer.name
            if os.access(path, os.R_OK) and path.stat().st_size == file.tell():
                with contextlib.suppress(OSError):  # it may be another user's, or the share may have no modes
                    path.touch()  # tells the call that has made the file that it is in use
                    path.chmod(0o600)  # earlier releases followed the umask, and a run inherits this mode
                return writer, False
            file.flush()
            os.fsync(file.fileno())
        os.replace(partial, path)
        return writer, True
    finally:
        partial.unlink(missing_ok=True)


def _check_space(folder: Path, draws: forms.Draws) -> None:
    needed, free = _COPIES * draws.size + _RESERVE_BYTES, shutil.disk_usage(folder).free
    if needed > free:
        raise bad_input(
            f"{draws.number} draws of the training examples need {needed / 1e9:.1f} GB with the run's copy and a "
            f"reserve, but {folder} has {free / 1e9:.1f} GB free: store fewer with draws=, choose another disk, or use "
            "only transforms that Convoy translates"
        )


def _remove_abandoned(folder: Path) -> None:
    for path in folder.glob(f"python-*{_PARTIAL}"):
        with contextlib.suppress(OSError):  # another process may be removing it too
            if time.time() - path.stat().st_mtime > _ABANDONED_SECONDS:
                path.unlink()


@contextlib.contextmanager
def _kept_unless_refused(path: Path) -> Iterator[None]:
    """Tells the user of a new file, and removes it if the program has refused the job."""
    written, total = path.stat(), sum(file.stat().st_size for file in path.parent.glob(f"*{ENDING}"))
    (note if total >= _NOTABLE_BYTES else detail)(
        "kept_examples",
        f"a run's examples are kept in {path} ({written.st_size / 1e6:.1f} of {total / 1e6:.1f} MB in that "
        "folder); without that file, resume= needs the data again",
    )
    try:
        yield
    except BadInput as error:
        in_remedy = any(path.name in command for command in error.message.split("`")[1::2])
        with contextlib.suppress(OSError):  # the refusal matters more
            if path.stat().st_mtime_ns == written.st_mtime_ns and not in_remedy:
                path.unlink()
        raise
