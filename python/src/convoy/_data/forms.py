"""Reads each form of `data=` as a series of examples."""

import dataclasses
import itertools
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Sized
from typing import Any, NamedTuple

from .. import _arrays
from .._errors import bad_input
from .._flags import StrPath
from . import columns, datasets, loaders, tables
from .labels import Label, plain
from .source import Item, Source
from .tables import Table

Data = StrPath | Sized

# The keywords that describe data in memory. The program never gets them with such data.
KEYWORDS = (
    "labels",
    "classes",
    "targets",
    "file_column",
    "label_column",
    "target_column",
    "split_column",
    "group_column",
)

# This further entry of the keywords lists the loaders whose collate_fn is known to leave examples out.
DROPPING = "dropping"

# These values of group_column= are for the program.
GROUPS_WITHOUT_COLUMN = ("none", "dicom:patient")

_SPLITS = {
    **dict.fromkeys(("train", "training"), "train"),
    **dict.fromkeys(("val", "valid", "validation", "dev"), "val"),
    **dict.fromkeys(("test", "testing"), "test"),
}


class Example(NamedTuple):
    image: Any
    label: Any = None
    split: str | None = None
    file: str = ""  # from which the pixels came; it names the example in results, groups and corrections
    position: int | None = None  # in the user's Dataset, if a sampler has picked the example
    watch: Callable[[str, Label], None] | None = None  # gets the final name and label, once all parts are read


class Draws(NamedTuple):
    """The further versions of a part's examples, which its own random code has made. The examples are draw 0."""

    number: int  # with draw 0
    size: int  # of all draws together, in bytes; an estimate
    examples: Iterable[tuple[int, int, Example]]  # each with its draw, and its index in the part


@dataclasses.dataclass
class Part:
    """The whole of `data=`, or one value of its dict."""

    examples: Iterable[Example]
    classes: Sequence[str] = ()  # the names of its integer labels
    rgb: bool = False  # whether grey files get three channels
    split: str | None = None
    columns: Sequence[str] = ()  # the headings of its labels
    exact: bool = False  # whether the program must store the examples as they are
    tables: Sequence[Table] = ()
    group: Callable[[int, str], str] | None = None  # from an example's index and file
    source: Source | None = None  # of the examples, if they may be tensors
    draws: Draws | None = None
    trains_all: bool = False  # whether none of the examples may be held out

    def name(self, index: int) -> str:
        """Names an example in messages and results. `position_of` reads it."""
        return f"{self.split or 'data'}[{index}]"


def position_of(name: str) -> int | None:
    """Returns the index in the name of an example from memory, and None for a file."""
    found = re.fullmatch(r"(?:data|train|val|test)\[(\d+)\]", name)
    return int(found[1]) if found else None


def in_memory(data: Any) -> bool:
    """Reports whether a value has examples, and does not name a data set. A list of one name is that name."""
    if isinstance(data, list | tuple) and len(data) == 1:
        return not _is_path(data[0])
    if isinstance(data, Mapping):
        return not all(_is_setting(key, value) for key, value in data.items())
    has_items = hasattr(data, "__getitem__") or isinstance(data, Iterable)
    return has_items and not _is_path(data) and getattr(data, "ndim", None) != 0


def _is_setting(key: Any, value: Any) -> bool:
    """A dict may also be a job file's section, as in {"dir": "photos", "validation": 0.1}."""
    if key in _SPLITS and key != "validation":
        return False
    return not any(map(in_memory, value if isinstance(value, list | tuple) else [value]))


def _is_path(value: Any) -> bool:
    return isinstance(value, str | os.PathLike)


def labelled(data: Any, keywords: Mapping[str, Any]) -> list[Part]:
    """Returns the parts of `data=`, the training examples first."""
    if (labels := keywords.get("labels")) is not None:
        if _is_path(labels) or isinstance(data, Mapping) or hasattr(data, "columns"):
            raise bad_input("with data in memory, labels= takes a label for each image: data=images, labels=[…]")
        data = (data, labels)
    if isinstance(data, list | tuple) and data and all(map(is_dataset, data)):  # as from random_split
        if len(data) > 3:
            raise bad_input(f"data= has {len(data)} Datasets: name up to three, as in {{'train': a, 'test': b}}")
        names = ("train", "val", "test") if len(data) == 3 else ("train", "test")
        data = dict(zip(names, data, strict=False))
    if not isinstance(data, Mapping):
        return [_grouped(data, keywords)]
    parts = {}
    for key, value in data.items():
        if (split := _split(key)) in parts:
            raise bad_input(f"data= has two keys for the split {split}: keep one")
        parts[split] = _grouped(value, keywords)
        parts[split].split = split
    return [parts[split] for split in ("train", "val", "test") if split in parts]


def unlabelled(data: Any) -> Part:
    """Returns the images of `unlabelled_data=`."""
    if hasattr(data, "columns"):
        data = _column(data, "file", {})
    if _arrays.is_array(data) or hasattr(data, "iloc"):
        return Part(map(Example, _rows(data)))
    part = _dataset(data, False)
    return Part(part.examples, source=None if part.rgb else part.source)


def is_dataset(value: Any) -> bool:
    """Reports whether a value is one of PyTorch's Datasets or loaders."""
    return datasets.is_torch_dataset(value) or loaders.inner(value) is not None


def _split(name: Any) -> str:
    if split := _SPLITS.get(str(name).lower()):
        return split
    raise bad_input(f"data= has the split {name!r:.40}: want train, val or test")


def _grouped(data: Any, keywords: Mapping[str, Any]) -> Part:
    """Is `_part` with the groups in a column of its tables."""
    part = _part(data, {name: value for name, value in keywords.items() if name != "group_column"})
    is_frame = hasattr(data, "columns")
    wanted = keywords.get("group_column", "group" if is_frame and "group" in data.columns else "none")
    if wanted not in GROUPS_WITHOUT_COLUMN:
        part.group = columns.groups([Table(data)] if is_frame else part.tables, wanted)
    return part


def _part(data: Any, keywords: Mapping[str, Any]) -> Part:
    if hasattr(data, "columns"):
        return _frame(data, keywords)
    if named := [name for name in keywords if name.endswith("_column") and keywords[name] != "none"]:
        raise bad_input(f"{named[0]}= needs a DataFrame as data=; its column file may also hold images")
    if _is_path(data):
        raise bad_input("a dict takes no folders: write data=FOLDER, train_from=SUBFOLDER, test_from=SUBFOLDER")
    if _is_pair(data):
        return dataclasses.replace(_pair(*data), source=_pair_source(*data))
    if hasattr(data, "__array__"):
        raise bad_input("data= has no labels: write data=(images, labels)")
    part = _dataset(data, any(data is loader for loader in keywords.get(DROPPING, ())))
    dataset = data if (loader := loaders.inner(data)) is None else loader.dataset
    part.classes = datasets.classes(dataset)
    part.tables = tables.of(dataset, part.source) if part.source else ()
    return part


def _dataset(data: Any, drops: bool) -> Part:
    if loaders.inner(data) is not None:
        source = loaders.source(data, drops)
    else:
        datasets.check_map_style(data)
        source = datasets.source(data)
        if files := datasets.files(data):
            return Part(itertools.starmap(Example, files), rgb=True, source=source)
    items = dataclasses.replace(source, read=source.traced).items()
    return Part((Example(image, label, file=file, position=k) for k, (image, label, file) in items), source=source)


def _is_pair(data: Any) -> bool:
    """Tells (images, labels) from a list of two examples."""
    if isinstance(data, list):
        return len(data) == 2 and not isinstance(data[0], tuple)
    return isinstance(data, tuple) and len(data) == 2


def _pair(images: Any, labels: Any) -> Part:
    if any(_is_path(side) or not isinstance(side, Sized) or isinstance(side, set | dict) for side in (images, labels)):
        raise bad_input(
            f"data=(images, labels) takes lists, arrays or tensors, not {type(images).__name__} "
            f"and {type(labels).__name__}"
        )
    if len(images) != len(labels):
        raise bad_input(f"data= has {len(images)} images and {len(labels)} labels: give a label for each image")
    marked = [str(name) for name in getattr(labels, "columns", ())]  # a 0/1 column for each class
    heading = labels.name if hasattr(labels, "iloc") and not marked else None
    headings = [heading] if isinstance(heading, str) and heading else marked
    examples = map(Example, _rows(images), _rows(labels), strict=False)
    return Part(examples, marked if len(marked) > 1 else (), columns=headings)


def _pair_source(images: Any, labels: Any) -> Source | None:
    x, y = (side.to_numpy() if hasattr(side, "to_numpy") else side for side in (images, labels))
    indexed = hasattr(x, "__getitem__") and hasattr(y, "__getitem__")
    return Source(range(len(x)), lambda k: Item(x[k], y[k])) if indexed else None


def _rows(values: Any) -> Iterator[Any]:
    """Iterates by position. A tensor's own iterator would make all rows at once."""
    rows = values.to_numpy() if hasattr(values, "to_numpy") else values
    return (rows[i] for i in range(len(rows))) if hasattr(rows, "shape") else iter(rows)


def _frame(frame: Any, keywords: Mapping[str, Any]) -> Part:
    used = [_column(frame, "file", keywords), _labels_in(frame, keywords)]
    part = _pair(*used)
    if keywords.get("split_column", "split" if "split" in frame.columns else "none") != "none":
        splits = _column(frame, "split", keywords)
        part.examples = (e._replace(split=_split(s)) for e, s in zip(part.examples, splits, strict=True))
        used.append(splits)
    headings = {heading for c in used for heading in (c.columns if hasattr(c, "columns") else [c.name])}
    part.tables = [Table(frame[[heading for heading in frame.columns if heading not in headings]])]
    return part


def _labels_in(frame: Any, keywords: Mapping[str, Any]) -> Any:
    """Returns the columns that a keyword chooses, else those with the targets' names, else the column label."""
    if (wanted := keywords.get("target_column")) is not None:
        if "label_column" in keywords:
            raise bad_input("label_column= names classes, and target_column= numbers: leave out one of them")
        wanted = wanted.split(",") if isinstance(wanted, str) and wanted not in frame.columns else plain(wanted)
        return _column(frame, "target", {"target_column": list(wanted) if isinstance(wanted, tuple) else wanted})
    names = keywords.get("targets")
    if names and "label_column" not in keywords and ("label" not in frame.columns or names[0] in frame.columns):
        return _column(frame, "target", {"target_column": list(names)})
    return _column(frame, "label", keywords)


def _column(frame: Any, role: str, keywords: Mapping[str, Any]) -> Any:
    wanted = keywords.get(f"{role}_column", role)
    for name in wanted if isinstance(wanted, list) else [wanted]:
        if name not in frame.columns:
            raise bad_input(
                f"the DataFrame has no column {name!r:.40}: rename one, or name it with {role}_column=; "
                f"it has {', '.join(map(str, frame.columns)):.200}"
            )
    return frame[wanted]
