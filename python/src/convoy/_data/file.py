"""Writes examples into one file. Go's package internal/data/examples describes the format."""

import contextlib
import functools
import hashlib
import itertools
import json
import operator
import os
import struct
import tempfile
from collections.abc import Callable, Sequence
from typing import IO, Any, NamedTuple

from .. import _images
from .._errors import bad_input
from . import columns, labels, naming, targets
from .forms import Example, Part
from .labels import Label
from .spool import Spool

ENDING = ".convoy-examples"

# So many different labels are remembered. A regression may have one for each example.
_REMEMBERED = 1024

_Fields = dict[str, Any]


class Meaning(NamedTuple):
    """What the caller knows about the labels."""

    classes: Any = None  # the keyword
    targets: Sequence[str] | None = None  # not None for a regression; empty if the data names the targets
    of_model: bool = False  # a trained model says whether they are classes
    of_weights: Callable[[], Sequence[str]] = tuple  # returns the targets of the weights that training starts from
    widths: Sequence[int] = ()  # of the layers of the module that trains, the last first


class Writer:
    """Holds one image at a time. What the index needs waits in temporary files, until all labels are known."""

    def __init__(self, file: IO[bytes], labelled: bool) -> None:
        self._file = file
        self._labelled = labelled
        self._encoder = _images.Encoder()
        self._size = 0
        self._hash = hashlib.sha256()  # of the images and their index
        self._details = hashlib.sha256()  # of the rest
        self._has_details = False
        self._watches: dict[int, tuple[Callable[[str, Label], None], str]] = {}  # with the name, by place
        self.has_groups = False

    @property
    def set_name(self) -> str:
        """Follows from the images and labels, so that a repeated call finds its run and its corrections."""
        return f"python-{self._hash.hexdigest()[:16]}"

    @property
    def name(self) -> str:
        """Follows from the whole content, so that a repeated call makes no second copy."""
        return self.set_name + (f".{self._details.hexdigest()[:8]}" if self._has_details else "") + ENDING

    def write(self, parts: Sequence[Part], meaning: Meaning) -> None:
        with contextlib.ExitStack() as stack:

            def spool() -> Spool[Any]:
                return Spool(stack.enter_context(tempfile.TemporaryFile()))

            self._entries: Spool[_Fields] = spool()
            self._given: Spool[tuple[int, Label]] = spool()  # with the part
            self._labels: Spool[Label] = spool()  # after renumbering
            self._different: Spool[Label] = spool()  # those without most repetitions
            self._appendix: Spool[bytes] = spool()
            self._write_all(parts, meaning)

    def _write_all(self, parts: Sequence[Part], meaning: Meaning) -> None:
        self._write(b"Convoy examples\n")
        headings = columns.headings([table for part in parts for table in part.tables])
        named = meaning.targets is None and any(part.classes for part in parts)
        found = [naming.Evidence(part) for part in parts] if named else []
        for k, part in enumerate(parts):
            self._add_part(k, part, headings, found[k] if named else None)
        if not self._entries:
            raise bad_input("data= has no examples")
        self._add_draws(parts[0])
        names, new_numbers = naming.settle(found, meaning.classes)
        self._renumber(new_numbers or [{}] * len(parts))
        trailer = struct.pack("<Q", self._size)
        self._write_index(parts, meaning, names)
        if headings or any(line != _NO_DETAILS for line in self._appendix):
            for line in itertools.chain([_line({"columns": headings})], self._appendix):
                self._write_detail(line)
        self._write(trailer)

    def _add_part(self, k: int, part: Part, headings: Sequence[str], evidence: naming.Evidence | None) -> None:
        before, cells_of = len(self._entries), columns.cells(part.tables, headings)
        for index, example in enumerate(part.examples):
            name = part.name(index if example.position is None else example.position)
            path = os.fsdecode(example.image) if isinstance(example.image, str | os.PathLike) else example.file
            group, cells = part.group(index, path) if part.group else "", cells_of(index, path)
            try:
                label = labels.read(example.label) if self._labelled else ()
                file = self._add(name, _split(part, example), example, group, cells)
            except (TypeError, ValueError) as error:
                raise bad_input(f"{name}: {error}") from None
            self._given.append((k, label))
            if evidence:
                evidence.see(label, [*file.replace(os.sep, "/").split("/")[-2:-1], *cells])
        if part.split and len(self._entries) == before:
            raise bad_input(f"the split {part.split} of data= has no examples: leave it out")

    def _add_draws(self, part: Part) -> None:
        """Appends the further draws of the training examples, which are the file's first part."""
        for draw, index, example in part.draws.examples if part.draws else ():
            name = part.name(index if example.position is None else example.position)
            try:
                self._given.append((0, labels.read(example.label)))
            except (TypeError, ValueError) as error:
                raise bad_input(f"{name}: {error}") from None
            image = {"offset": self._size, "size": len(example.image)}
            self._entries.append({"name": name, "split": "train", "draw": draw, "item": index} | image)
            self._appendix.append(_NO_DETAILS)
            self._write(example.image)

    def _add(self, name: str, split: str, example: Example, group: str, cells: Sequence[str]) -> str:
        """Returns the example's name in results."""
        file = source = path = ""
        if isinstance(example.image, str | os.PathLike):
            name, path, content = _from_path(os.fsdecode(example.image))
        else:
            content = self._encoder.encode(example.image)
            if example.file and _is_text(whole := os.path.join(os.getcwd(), example.file)):
                file, source = example.file, whole
        if example.watch:
            self._watches[len(self._entries)] = example.watch, file or name
        self.has_groups |= bool(group)
        image = {"path": path, "offset": self._size, "size": len(content)}
        self._entries.append({"name": name, "split": split, "labels": None, "group": group} | image)
        self._appendix.append(_line({"file": file, "source": source, "cells": cells}) if file or cells else _NO_DETAILS)
        self._write(content)
        return file or name

    def _renumber(self, new_numbers: Sequence[dict[labels.Value, int]]) -> None:
        @functools.lru_cache(_REMEMBERED)
        def first_equal(label: Label) -> Label:
            self._different.append(label)
            return label

        for place, (k, given) in enumerate(self._given):
            try:
                label = labels.renumber(given, new_numbers[k])
            except ValueError as error:
                raise self._refusal(place, error) from None
            self._labels.append(first_equal(label))
            if place in self._watches:
                watch, name = self._watches.pop(place)
                watch(name, label)

    def _write_index(self, parts: Sequence[Part], meaning: Meaning, names: Sequence[str]) -> None:
        about, fields_of = self._interpret(parts, meaning, names)
        header = {"count": len(self._entries), "rgb": any(part.rgb for part in parts)} | about
        header |= {"draws": parts[0].draws and parts[0].draws.number, "train_all": parts[0].trains_all}
        if any(part.exact for part in parts):  # which says how to store the same set
            self._hash.update(_line(header))
            self._write_detail(_line(header | {"exact": True}))
        else:
            self._write(_line(header))
        remembered = functools.lru_cache(_REMEMBERED)(fields_of)
        for entry, label in zip(self._entries, self._labels, strict=True):
            self._write(_line(entry | remembered(label)))

    def _interpret(
        self, parts: Sequence[Part], meaning: Meaning, names: Sequence[str]
    ) -> tuple[_Fields, Callable[[Label], _Fields]]:
        """Returns the header's fields for the labels, and the function that gives an example's."""
        if not self._labelled:
            return {}, lambda _: {}
        named = any(part.classes and not part.columns for part in parts)  # by a Dataset
        undecided = meaning.classes is None and not meaning.of_model and not named
        if undecided and meaning.targets is None:
            meaning = meaning._replace(targets=targets.inherited(self._different, parts[0].columns, meaning.of_weights))
        if meaning.targets is not None or (undecided and targets.are_implied(self._different)):
            numeric = targets.Targets(_target_names(parts, meaning), next(iter(self._different)))
            self._check_labels(numeric.of)
            return {"targets": numeric.names}, lambda label: {"values": numeric.of(label)}
        self._check_labels(labels.check_classes)
        classes = labels.Classes(self._different, names, meaning.classes)
        if meaning.classes is None and named:
            classes.fit(meaning.widths)
        if undecided:
            classes.check_meaning(self._labels, meaning.widths)
        return {"classes": classes.count, "class_names": classes.names}, lambda label: {"labels": classes.of(label)}

    def _check_labels(self, check: Callable[[Label], object]) -> None:
        """An error names the first example that has the label."""
        for label in self._different:
            try:
                check(label)
            except (TypeError, ValueError) as error:
                raise self._refusal(operator.indexOf(self._labels, label), error) from None

    def _refusal(self, place: int, error: Exception) -> Exception:
        entry = next(itertools.islice(self._entries, place, None))
        return bad_input(f"{entry['name']}: {error}")

    def _write(self, content: bytes) -> None:
        self._hash.update(content)
        self._size += self._file.write(content)

    def _write_detail(self, content: bytes) -> None:
        self._has_details = True
        self._details.update(content)
        self._size += self._file.write(content)


def _line(fields: _Fields) -> bytes:
    return json.dumps({key: value for key, value in fields.items() if value}).encode() + b"\n"


_NO_DETAILS = _line({})


def numbered_names(path: os.PathLike[str]) -> dict[str, str]:
    """Reads a file's index. For each file of a Dataset's training examples, it returns a name such as data[17]."""
    with open(path, "rb") as file:
        end = file.seek(-8, os.SEEK_END)
        start = file.seek(*struct.unpack("<Q", file.read()))
        header, *lines = map(json.loads, file.read(end - start).splitlines())
    pairs = zip(lines, lines[header["count"] + 1 :], strict=False)
    return {details["file"]: e["name"] for e, details in pairs if "file" in details and e["split"] == "train"}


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
    if _is_text(path):
        return given, path, b""
    with open(path, "rb") as file:
        return given.encode(errors="backslashreplace").decode(), "", file.read()


def _is_text(path: str) -> bool:
    """JSON cannot name other files."""
    return path.encode(errors="ignore").decode() == path
