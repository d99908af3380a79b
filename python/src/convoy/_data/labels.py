"""Numbers the classes. Integer label k is class k, and texts are sorted."""

import collections
import math
import numbers
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from .._errors import bad_input
from .._notices import note

_MAX_CLASSES = 65535

# More different whole numbers than this may be counts.
_FEW_CLASSES = 10

OFFER_TARGETS = "if the labels are measurements, name them for a regression, as in targets='count'"

Value = float | str
# A tuple lists classes or numeric targets, or has a 0 or 1 for each class. Only all labels together tell which.
Label = tuple[Value, ...] | frozenset[Value]


class Indexed(list[str]):
    """Names of which a Dataset says that label k means name k, as an ImageFolder's class_to_idx does."""


def is_missing(value: Any) -> bool:
    if isinstance(value, float):
        return math.isnan(value)
    return value is None or type(value).__name__ in ("NAType", "NaTType")


def plain(value: Any) -> Any:
    return value.tolist() if hasattr(value, "tolist") else value


def read(label: Any) -> Label:
    """Checks the label of one example."""
    label = plain(label)
    if isinstance(label, set | frozenset):
        return frozenset(map(_value, label))
    return tuple(map(_value, label if isinstance(label, list | tuple) else [label]))


def _value(value: Any) -> Value:
    value = plain(value)
    if isinstance(value, float) and not math.isfinite(value):
        raise ValueError(f"it has no label, but {value}: correct it, or leave it out, as numpy.isfinite can")
    if is_missing(value) or value == "":
        raise ValueError("it has no label: give each image one, as in data=(images, labels), or leave it out")
    if not isinstance(value, str | int | float):
        raise TypeError(f"want a number or a text as its label, or a list of those, not {value!r:.40}")
    if isinstance(value, str):  # an Enum's member, or another subclass, becomes its plain value
        return str.__str__(value)
    return int(value) if isinstance(value, int) else float(value)


def check_classes(label: Label) -> None:
    """Refuses a number that cannot stand for a class."""
    for value in label:
        if not isinstance(value, str) and not (0 <= value < _MAX_CLASSES and value == int(value)):
            raise ValueError(
                f"its label {value} is not the number of an output, from 0 to {_MAX_CLASSES - 1}: "
                f"renumber the classes, or give their names as texts; {OFFER_TARGETS}"
            )


def renumber(label: Label, new_numbers: Mapping[Value, int]) -> Label:
    if not new_numbers:
        return label
    if len(label) > 1:
        raise ValueError(
            "its split has other classes than the training examples: give all splits the same, in one order"
        )
    return tuple(new_numbers.get(c, c) for c in label)


class Classes:
    """The classes of a set. `names` is empty if they have only numbers."""

    def __init__(self, labels: Iterable[Label], own_names: Sequence[str], asked: Any) -> None:
        """Takes the labels, which it reads repeatedly, the names that came with them, and the value of `classes=`."""
        self._marks = _width_of_marks(labels)
        used = {c for label in labels for c in self._classes_in(label)}
        texts = sorted(c for c in used if isinstance(c, str))
        if 0 < len(texts) < len(used):
            raise bad_input(f"the labels mix numbers with texts such as {texts[0]!r:.40}: use one kind")
        self.names = _distinct(_asked_names(asked) or own_names or texts)
        self._numbers = {name: number for number, name in enumerate(self.names)}
        if unknown := [text for text in texts if text not in self._numbers]:
            raise bad_input(f"the label {unknown[0]!r:.40} is not among the classes: list all in classes=[…]")
        needed = max(self._marks, 1 + max(map(self._number, used), default=0))
        self.count, self._needed = len(self.names) or needed, needed
        if isinstance(asked, numbers.Integral):
            self.count = int(asked)
        if not needed <= self.count <= _MAX_CLASSES:
            raise bad_input(f"the labels need {needed} classes, not {self.count}: correct them, or give classes=")
        if self.names:
            self.names = _distinct([*self.names[: self.count], *map(str, range(len(self.names), self.count))])

    def fit(self, widths: Sequence[int]) -> None:
        """Drops the last classes if they have neither examples nor outputs, as in a Subset of the first few."""
        if widths and self.count not in widths and self._needed <= (outputs := max(widths[0], 2)) < self.count:
            self.count, self.names = outputs, self.names[:outputs]

    def check_meaning(self, labels: Iterable[Label], widths: Sequence[int]) -> None:
        """Refuses labels that look like counts: floats, or many numbers of which some are rare.

        A module with an output for each of them settles that they are classes.
        """
        uses = collections.Counter(c for label in labels for c in label)
        if self.names or len(uses) <= 2 or (widths and widths[0] >= self.count):
            return
        rare = sum(uses[number] <= 1 for number in range(self.count))
        if any(isinstance(c, float) for c in uses) or (len(uses) > _FEW_CLASSES and rare > 1):
            raise bad_input(
                "the labels are whole numbers, which may be counts or classes: "
                f"give classes={self.count} if they are unordered classes; {OFFER_TARGETS}"
            )

    def of(self, label: Label) -> list[int]:
        """Returns the ascending numbers of a label's classes."""
        return sorted(map(self._number, self._classes_in(label)))

    def _number(self, c: Value) -> int:
        return self._numbers[c] if isinstance(c, str) else int(c)

    def _classes_in(self, label: Label) -> Iterable[Value]:
        if self._marks and len(label) > 1:
            return [number for number, mark in enumerate(label) if mark]
        if len(set(label)) < len(label):
            raise bad_input(
                f"the label {list(label)!r:.60} is neither a list of different classes nor a row of 0 and 1; "
                + OFFER_TARGETS
            )
        return label


def _width_of_marks(labels: Iterable[Label]) -> int:
    """Returns the length of the rows if the labels have a 0 or 1 for each class, and else 0.

    One split may have such rows and another the classes' numbers. Only the pair (0, 1) could then be a list of classes.
    """
    widths = {len(label) for label in labels}
    width = max(widths)
    if width < 2 or not widths <= {1, width}:
        return 0
    if not all(isinstance(row, tuple) and set(row) <= {0, 1} for row in labels if len(row) > 1):
        return 0
    has_floats = any(isinstance(mark, float) for row in labels if len(row) > 1 for mark in row)
    return 0 if widths == {1, 2} and not has_floats else width


def _asked_names(asked: Any) -> list[str]:
    asked = plain(asked)
    if asked is None or isinstance(asked, int):
        return []
    if not isinstance(asked, list | tuple | range):
        raise bad_input(f"classes= takes a list of names or their number, not a {type(asked).__name__}")
    return [str(name) for name in asked]


def _distinct(names: Sequence[str]) -> list[str]:
    """Results are keyed by the names of classes, so no two may be equal."""
    counts = collections.Counter(names)
    if len(counts) < len(names):
        repeated = counts.most_common(1)[0][0]
        note(
            "equal_class_names", f"classes with the same name, such as {repeated!r:.40}, get their numbers added to it"
        )
    return [name if counts[name] == 1 else f"{name} ({number})" for number, name in enumerate(names)]
