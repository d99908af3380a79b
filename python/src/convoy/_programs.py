"""Finds the programs that the package runs."""

import os
from importlib import metadata
from pathlib import Path


def path(name: str) -> Path:
    """Returns the absolute path of "coordinator" or "worker", or raises FileNotFoundError.

    It is in the folder that the environment variable CONVOY_BIN names, or else where the wheel was
    installed. The PATH is not searched: it may have another version, or an unrelated `worker`.
    """
    file = f"{name}.exe" if os.name == "nt" else name
    if folder := os.environ.get("CONVOY_BIN"):
        program = Path(os.path.abspath(os.path.expanduser(folder)), file)
        if not program.is_file():
            raise FileNotFoundError(
                f"{program} does not exist: set CONVOY_BIN to the folder that has the programs, "
                "or unset it to use those of the installed package"
            )
        return program
    for program in _installed(file):
        if program.is_file():
            return program
    raise FileNotFoundError(
        f"the program {file} was not installed with the package in {Path(__file__).parent}: install a wheel, "
        "run `pip install ./python` in Convoy's source folder, or set CONVOY_BIN to the folder that has the programs"
    )


def _installed(file: str) -> list[Path]:
    """Lists the places where an installer may have put a file of the wheel's scripts folder."""
    # `pip install --target` moves the scripts beside the package, after it has recorded their paths.
    places = [Path(__file__).resolve().parent.parent / "bin" / file]
    try:
        recorded = metadata.files("convoy") or []
    except metadata.PackageNotFoundError:
        recorded = []
    return places + [Path(entry.locate()).resolve() for entry in recorded if entry.name == file]
