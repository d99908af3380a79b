"""Decides whether the `.classes` of Datasets name their integer labels.

PyTorch gives that attribute no meaning. An ImageFolder's labels are places in its list, so a split that lacks a class
numbers the others differently. But a list from pandas' unique() has an order that says nothing about the labels.
"""

import numbers
from collections import Counter
from collections.abc import Sequence
from typing import Any

from .._notices import caution, note
from .forms import Part
from .labels import Indexed, Label, Value


class Evidence:
    """What the examples of one part show about its classes. Its size does not depend on their number."""

    def __init__(self, part: Part) -> None:
        self.part = part
        self.classes = list(part.classes)
        self.needed = 0  # classes, for the numbers among the labels
        self.texts: set[str] = set()  # among the labels
        self._known = set(self.classes)
        self._beside: dict[int, set[str]] = {}  # the classes that all examples of a label have as a folder or a cell
        self._votes: Counter[int] = Counter()  # a label's examples beside its class, less those beside another

    def see(self, label: Label, words: Sequence[str]) -> None:
        self.needed = max(self.needed, len(label))
        for value in label:
            if isinstance(value, str):
                self.texts.add(value)
                continue
            number = int(value)
            self.needed = max(self.needed, number + 1)
            if len(label) == 1 and 0 <= number <= len(self.classes):
                self._beside[number] = self._beside.get(number, self._known).intersection(words)
                if beside := self._known.intersection(words):
                    self._votes[number] += 1 if beside.intersection(self.classes[number : number + 1]) else -1

    @property
    def _outvoted(self) -> bool:
        """A script may relabel an ImageFolder's samples, and leave its class_to_idx as it was."""
        return isinstance(self.part.classes, Indexed) and any(votes < 0 for votes in self._votes.values())

    @property
    def confirmed(self) -> bool:
        """Reports whether the Dataset, or its folders or table, say that label k is classes[k]."""
        if self.part.columns:
            return True
        if self.needed > len(self.classes) or self._outvoted:
            return False
        shown = bool(self._beside) and all(self.classes[k] in names for k, names in self._beside.items())
        return shown or isinstance(self.part.classes, Indexed)

    @property
    def contradicted(self) -> bool:
        """Reports whether the labels are shown to mean other classes, or the list has the labels themselves."""
        if self.confirmed or self.classes == [str(k) for k in range(len(self.classes))]:
            return False
        like_folders = self.classes == sorted(self.classes) and self.needed <= len(self.classes)
        lists_labels = {name.removesuffix(".0") for name in self.classes} == set(map(str, self._beside))
        in_order = all(name.removesuffix(".0") == str(k) for k, name in enumerate(self.classes))
        shown = bool(self._beside) and all(self._beside.values())
        return shown or self._outvoted or (lists_labels and not like_folders and not in_order)


def settle(found: Sequence[Evidence], asked: Any) -> tuple[list[str], list[dict[Value, int]]]:
    """Returns the names of the classes, and for each part the labels that get another number. `asked` is classes=."""
    listed = [e for e in found if e.classes]
    trusted = [e for e in listed if not e.contradicted]
    if not all(e.confirmed or e.texts or _in_one_order(e.classes, listed[0].classes) for e in listed):
        trusted = [e for e in trusted if e.confirmed]
    if not isinstance(asked, numbers.Integral):  # which adds outputs without names
        trusted = [e for e in trusted if e.texts or e.needed <= len(e.classes) or e.confirmed]
    names = _joined(trusted)
    new_numbers = [_new_numbers(e, names) if e in trusted else {} for e in found]
    covered = all(e.needed <= len(names) and e.texts <= set(names) for e in found)
    if not covered and asked is None and not any(new_numbers):
        names = []
    if listed and not names and asked is None:
        note(
            "unused_classes",
            "the Dataset's .classes do not fit the labels, so they are not used",
            "classes=[…] names the outputs",
        )
    return names, new_numbers


def _in_one_order(a: Sequence[str], b: Sequence[str]) -> bool:
    shared = set(a) & set(b)
    return [name for name in a if name in shared] == [name for name in b if name in shared]


def _joined(found: Sequence[Evidence]) -> list[str]:
    """The training examples decide the order. An ImageFolder of test images may lack a class, or add one."""
    names: list[str] = []
    for e in found:
        known = set(names)
        names += [name for name in e.classes if name not in known]
    return names


def _new_numbers(e: Evidence, names: Sequence[str]) -> dict[Value, int]:
    if e.texts or e.needed > len(e.classes):
        return {}
    moved = [(k, names.index(name)) for k, name in enumerate(e.classes) if name not in names[k : k + 1]]
    if moved and not e.part.columns:
        old, new = moved[0]
        caution(
            "renumbered_classes",
            f"the split {e.part.split} gives {names[new]!r:.40} the label {old}, but that class is output {new}. "
            "Convoy matches the classes by name, so the script's own evaluation will differ",
            "give all splits the same classes",
        )
    return dict(moved)
