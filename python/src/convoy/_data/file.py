"""Writes examples into one file. Go's package data/internal/examples describes the format."""

import hashlib
import json
import os
import struct
from collections.abc import Sequence
from typing import IO, Any, NamedTuple

from .. import _images
from .._errors import bad_input
from .._progress import note
from . import labels
from .forms import Example, Part

ENDING = ".convoy-examples"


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

    @property
    def name(self) -> str:
        """The file's name follows from its content, so that a repeated call finds its run and makes no second copy."""
        return f"python-{self._hash.hexdigest()[:16]}{ENDING}"

    @property
    def has_groups(self) -> bool:
        return any(entry.group for entry in self._entries)

    def write(self, parts: Sequence[Part], asked_classes: Any) -> None:
        self._write(b"Convoy examples\n")
        names = _class_names(parts)
        for part in parts:
            self._add_part(part, names)
        if not self._entries:
            raise bad_input("data= has no examples")
        if self._labelled and not self.has_groups and any(e.path.lower().endswith(".dcm") for e in self._entries):
            note(
                "listed DICOM files are not grouped by patient: give a DataFrame with the patients in its column group"
            )
        start = self._file.tell()
        header: dict[str, Any] = {"count": len(self._entries), "rgb": any(part.rgb for part in parts)}
        numbered: list[list[int]] = [[]]
        if self._labelled:
            classes = labels.Classes(list(self._labels), names, asked_classes)
            header |= {"classes": classes.count, "class_names": classes.names}
            numbered = [classes.of(label) for label in self._labels]
        self._write_line(header)
        for entry in self._entries:
            self._write_line(entry._asdict() | {"labels": numbered[entry.labels]})
        self._write(struct.pack("<Q", start))

    def _add_part(self, part: Part, names: Sequence[str]) -> None:
        before = len(self._entries)
        renumbered = {k: names.index(name) for k, name in enumerate(part.classes) if name not in names[k : k + 1]}
        for index, example in enumerate(part.examples):
            try:
                label = labels.renumber(labels.read(example.label), renumbered) if self._labelled else ()
                self._add(part.name(index), _split(part, example), label, example)
            except (TypeError, ValueError) as error:
                raise bad_input(f"{part.name(index)}: {error}") from None
        if part.split and len(self._entries) == before:
            raise bad_input(f"the split {part.split} of data= has no examples: leave it out")

    def _add(self, name: str, split: str, label: labels.Label, example: Example) -> None:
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
