"""Reads the labels that a cross-validation doubts."""

import csv
import json
import os
from pathlib import Path
from typing import Any

from . import _data
from ._data.file import ENDING, numbered_names
from ._errors import bad_input
from ._records import Record, Table


def read(run: Path) -> Table[Record]:
    """Returns the rows of suspects.csv. It undoes what protects their cells from a spreadsheet."""
    if not (run / "suspects.csv").exists():
        raise bad_input("only a finished run with folds has suspects: train with folds=5")
    held_out = json.loads((run / "held-out.json").read_bytes())
    files, classes = {example.get("file") for example in held_out["examples"]}, set(held_out["classes"])
    numbered = _numbered_names(run)

    def label(cell: str) -> str | list[str]:
        names = _names_in(cell, classes) or _names_in(cell.removeprefix("'"), classes)
        if held_out.get("multi_label"):
            return names or [name for name in cell.split("|") if name]
        return "|".join(names) or cell

    def suspect(row: dict[str, str]) -> Record:
        file = row["file"] if row["file"] in files else row["file"].removeprefix("./")
        labels: dict[str, Any] = {name: label(row[name]) for name in ("target", "label", "suggested") if name in row}
        if "target" in row:  # of a regression
            labels |= {name: float(row[name]) for name in ("label", "suggested")}
        position = _data.position_of(numbered.get(file, file))
        return Record({"file": file, "position": position, **labels, "score": float(row["score"])})

    with open(run / "suspects.csv", encoding="utf-8-sig", newline="") as table:
        return Table(map(suspect, csv.DictReader(table)))


def _numbered_names(run: Path) -> dict[str, str]:
    """A Dataset's examples are named after their files. Only the file of examples has their positions."""
    job = (run / "job.yaml").read_text(encoding="utf-8")
    kept = (path for path in run.parent.glob(f"python-data*/*{ENDING}") if path.name in job)
    return {file.replace(os.sep, "/"): name for path in kept for file, name in numbered_names(path).items()}


def _names_in(cell: str, classes: set[str]) -> list[str]:
    """Splits a cell at |, which may also be part of a name. Returns nothing unless all parts are classes."""
    if cell in classes:
        return [cell]
    for at, character in enumerate(cell):
        if character == "|" and cell[:at] in classes and (rest := _names_in(cell[at + 1 :], classes)):
            return [cell[:at], *rest]
    return []
