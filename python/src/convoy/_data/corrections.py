"""Finds the corrections of examples in memory. The web UI saves those without a folder beside their file."""

import contextlib
import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from .._notices import note

_ENDING = "-corrections.csv"  # as in Go's package internal/data/examples
_FOLDER_TABLE = "convoy-corrections.csv"  # as in Go's package internal/formats/corrections


def lie_above(files: Iterable[str]) -> bool:
    """Reports whether a folder above some images has a table with rows, which the program applies by itself."""
    for folder in {folder for file in files if file for folder in Path(os.path.abspath(file)).parents}:
        with contextlib.suppress(OSError):
            if len((folder / _FOLDER_TABLE).read_bytes().strip().splitlines()) > 1:
                return True
    return False


def from_elsewhere(set_name: str, folder: Path, flags: Mapping[str, Any]) -> Path | None:
    """Returns the set's table if it is not in `folder`, where the program looks, but beside other runs."""
    runs = (flags.get(name) for name in ("resume", "weights", "teacher"))
    parents = [Path(run).parent for run in runs if isinstance(run, str | os.PathLike)] + [Path("runs"), Path()]
    folders = [folder, *(parent.absolute() / "python-data" for parent in parents)]
    for place in folders:
        if os.path.isfile(table := place / (set_name + _ENDING)):
            return None if place == folder else table
    if other := max(folder.glob(f"python-*{_ENDING}"), default=None):
        note(
            "other_corrections",
            f"the corrections in {other} are not applied, because they are about other images, labels or splits",
            "to use them, give the same data as before",
        )
    return None
