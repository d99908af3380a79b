"""Results that are slow to compute, and are kept in a folder."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any


def file(path: Path, write: Callable[[Path], object]) -> Path:
    """Writes a file unless it exists. It appears only once it is complete."""
    if not path.exists():
        partial = path.with_name("partial-" + path.name)
        write(partial)
        partial.rename(path)
    return path


def value(path: Path, compute: Callable[[], object]) -> Any:
    return json.loads(file(path, lambda p: p.write_text(json.dumps(compute()))).read_text())


def photos(folder: Path, most: int | None = None) -> list[str]:
    """Returns the paths that the folder's photos.json lists, or some at equal distances, which cover the classes."""
    paths = json.loads((folder / "photos.json").read_text())
    n = min(most or len(paths), len(paths))
    return [paths[i * len(paths) // n] for i in range(n)]
