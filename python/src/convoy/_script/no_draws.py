"""Tells, before the data is written, whether the program would refuse a job with stored draws.

It does so for a cross-validation, a teacher, unlabelled images and corrections. Such a job gets the estimates of
`_augment.of_estimates` instead, where they fit.
"""

import contextlib
import os
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from .. import _flags
from .._data import corrections

# The keywords that rule draws out, with the job key of each.
_KEYS = {
    "folds": "data.folds",
    "teacher": "teacher.from",
    "unlabelled_data": "data.unlabelled_dir",
    "corrections": "data.corrections",
}
_OFF = ("", "0", "none", "null")


def applies(flags: Mapping[str, Any], files: Iterable[str]) -> bool:
    """`files` has the paths of some of the images."""
    job = _job_text(flags)
    values = {keyword: _value(flags, keyword, job) for keyword in _KEYS}
    if any(value not in _OFF for value in values.values()):
        return True
    return values["corrections"] != "none" and corrections.lie_above(files)


def _value(flags: Mapping[str, Any], keyword: str, job: str) -> str:
    """Returns at least the first word of a setting, or "". A keyword overrides `set`, which overrides the files."""
    if (given := flags.get(keyword)) is not None:
        return str(given) if isinstance(given, str | int) else type(given).__name__
    if (typed := _flags.typed(flags, keyword, _KEYS[keyword])) is not None:
        return typed
    # The package has no YAML parser, but no other key of a job has one of these names.
    name = _KEYS[keyword].removeprefix("data.").removesuffix(".from")
    found = re.findall(rf"""\b{name}(?:\.from)?["']?:[\s{{"']*([^\s,}}"']*)""", job)
    return found[-1] if found else ""


_MOST_JOB_CHARACTERS = 16 << 20  # more than a job file can have with all its recorded changes of the learning rate


def _job_text(flags: Mapping[str, Any]) -> str:
    """Returns the YAML of the job's files without comments, and then that of a whole group `data` in `set`."""
    paths = [Path(run, "job.yaml")] if isinstance(run := flags.get("resume"), str | os.PathLike) else []
    paths += [Path(file) for name in ("job", "sweep") if isinstance(file := flags.get(name), str | os.PathLike)]
    texts = []
    for path in filter(os.path.isfile, paths):  # reading a pipe would empty it
        # The program says what is wrong with a file that cannot be read, or that is too long.
        with contextlib.suppress(OSError), path.open(encoding="utf-8", errors="replace") as source:
            texts.append(re.sub(r"(^|\s)#.*", "", source.read(_MOST_JOB_CHARACTERS)))
    return "\n".join([*texts, _flags.typed({"set": flags.get("set")}, "data") or ""])
