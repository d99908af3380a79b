"""Writes examples into one file. Go's package data/internal/examples describes the format."""

import hashlib
import json
import os
import struct
from collections.abc import Callable, Sequence
from typing import IO, Any, NamedTuple, TypeVar

from .. import _images
from .._errors import bad_input
from .._progress import note
from . import labels, targets
from .forms import Example, Part

ENDING = ".convoy-examples"


_T = TypeVar("_T")
_Fields = dict[str, Any]


class Meaning(NamedTuple):
    """What the caller knows about the labels."""

    classes: Any = None  # the keyword
    targets: Sequence[str] | None = None  # not None for a regression; empty if the data names the targets
    of_model: bool = False  # a trained model says whether they are classes


class _Entry(NamedTuple):
    name: str
    split: str
    labels: int  # an index into the different labels
    group: str
    path: str
    offset: int
    size: int


class Writer:
    """Holds one image at a time, and a short entry for each example."""

    def __init__(self, file: IO[bytes], labelled: bool) -> None:
        self._file = file
        self._labelled = labelled
        self._hash = hashlib.sha256()
        self._encoder = _images.Encoder()
        self._entries: list[_Entry] = []
        self._labels: dict[labels.Label, int] = {}
        self._first_users: list[str] = []  # the name of an example for each of those

    @property
    def name(self) -> str:
        """The file's name follows from its content, so that a repeated call finds its run and makes no second copy."""
        return f"python-{self._hash.hexdigest()[:16]}{ENDING}"

    @property
    def has_groups(self) -> bool:
        return any(entry.group for entry in self._entries)

    def write(self, parts: Sequence[Part], meaning: Meaning) -> None:
        self._write(b"Convoy examples\n")
        names = _class_names(parts)
        for part in parts:
            self._add_part(part, names if meaning.targets is None else part.classes)
        if not self._entries:
            raise bad_input("data= has no examples")
        if self._labelled and not self.has_groups and any(e.path.lower().endswith(".dcm") for e in self._entries):
            note(
                "listed DICOM files are not grouped by patient: give a DataFrame with the patients in its column group"
            )
        start = self._file.tell()
        header, fields = self._interpret(parts, meaning) if self._labelled else ({}, [{"labels": []}])
        self._write_line({"count": len(self._entries), "rgb": any(part.rgb for part in parts)} | header)
        for entry in self._entries:
            self._write_line(entry._asdict() | fields[entry.labels])
        self._write(struct.pack("<Q", start))

    def _interpret(self, parts: Sequence[Part], meaning: Meaning) -> tuple[_Fields, list[_Fields]]:
        """Returns the header's fields for the labels, and an example's fields for each different label."""
        different = list(self._labels)
        named = any(part.classes and not part.columns for part in parts)  # by a Dataset
        undecided = meaning.classes is None and not meaning.of_model and not named
        if meaning.targets is not None or (undecided and targets.are_implied(different)):
            numeric = targets.Targets(_target_names(parts, meaning), different[0])
            return {"targets": numeric.names}, [{"labels": [], "values": row} for row in self._each_label(numeric.of)]
        self._each_label(labels.check_classes)
        classes = labels.Classes(different, _class_names(parts), meaning.classes)
        if undecided:
            classes.doubt([different[entry.labels] for entry in self._entries])
        header = {"classes": classes.count, "class_names": classes.names}
        return header, [{"labels": classes.of(label)} for label in different]

    def _each_label(self, convert: Callable[[labels.Label], _T]) -> list[_T]:
        """An error names the first example that has the label."""
        results = []
        for label, user in zip(self._labels, self._first_users, strict=True):
            try:
                results.append(convert(label))
            except (TypeError, ValueError) as error:
                raise bad_input(f"{user}: {error}") from None
        return results

    def _add_part(self, part: Part, names: Sequence[str]) -> None:
        before = len(self._entries)
        renumbered: dict[labels.Value, int] = {
            k: names.index(name) for k, name in enumerate(part.classes) if name not in names[k : k + 1]
        }
        for index, example in enumerate(part.examples):
            try:
                label = labels.renumber(labels.read(example.label), renumbered) if self._labelled else ()
                self._add(part.name(index), _split(part, example), label, example)
            except (TypeError, ValueError) as error:
                raise bad_input(f"{part.name(index)}: {error}") from None
        if part.split and len(self._entries) == before:
            raise bad_input(f"the split {part.split} of data= has no examples: leave it out")

    def _add(self, name: str, split: str, label: labels.Label, example: Example) -> None:
        if label not in self._labels:
            self._first_users.append(name)
        if isinstance(example.image, str | os.PathLike):
            name, path, content = _from_path(os.fsdecode(example.image))
        else:
            path, content = "", self._encoder.encode(example.image)
        number = self._labels.setdefault(label, len(self._labels))
        self._entries.append(_Entry(name, split, number, example.group, path, self._file.tell(), len(content)))
        self._write(content)

    def _write_line(self, fields: dict[str, Any]) -> None:
        self._write(json.dumps({key: value for key, value in fields.items() if value}).encode() + b"\n")

    def _write(self, content: bytes) -> None:
        self._hash.update(content)
        self._file.write(content)


def _class_names(parts: Sequence[Part]) -> list[str]:
    """The training examples decide the order. An ImageFolder of test images may lack a class, or add one."""
    names: list[str] = []
    for part in parts:
        known = set(names)
        names += [name for name in part.classes if name not in known]
    return names


def _target_names(parts: Sequence[Part], meaning: Meaning) -> Sequence[str]:
    """Headings in another order than the given names keep their meaning. So do others than a model's."""
    headings = [part.columns for part in parts if len(part.columns) > 1]
    if any(other != headings[0] for other in headings):
        raise bad_input("the splits of data= have different columns of targets: give all the same, in one order")
    if headings and (meaning.of_model or set(headings[0]) == set(meaning.targets or ())):
        return headings[0]
    return meaning.targets or parts[0].columns


def _split(part: Part, example: Example) -> str:
    if part.split and example.split and part.split != example.split:
        raise ValueError(f"its column says that its split is {example.split}: split_column='none' ignores the column")
    return part.split or example.split or "train"


def _from_path(given: str) -> tuple[str, str, bytes]:
    """Returns a file's name in results, and its absolute path or else its content."""
    path = os.path.join(os.getcwd(), given if os.path.exists(given) else os.path.expanduser(given))
    if not os.path.isfile(path):
        raise ValueError(f"there is no file {given!r:.200}: give its whole path, or that from the working directory")
    try:
        path.encode()
    except UnicodeEncodeError:  # JSON cannot name this file
        with open(path, "rb") as file:
            return given.encode(errors="backslashreplace").decode(), "", file.read()
    return given, path, b""
