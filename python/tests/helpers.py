import json
import subprocess
import time
from pathlib import Path

import numpy as np
import psutil
from PIL import Image

from convoy import _programs

# Only a fault makes a test wait this long.
PATIENCE = 900

CLASSES = ["a&amp;b", "blue, $dark$", "grün"]
LAYERS = [
    {"type": "conv", "out": 4, "kernel": 3},
    {"type": "relu"},
    {"type": "gap"},
    {"type": "linear", "out": len(CLASSES)},
]
TINY = {"model": {"layers": LAYERS}, "epochs": 3, "batch": 16, "threads": 1}


class Tensor:
    """Like PyTorch's, it is no NumPy array but converts to one."""

    def __init__(self, values):
        self._values, self.shape, self.tolist = values, values.shape, values.tolist

    def __array__(self, dtype=None, copy=None):
        return self._values

    def __len__(self):
        return len(self._values)

    def __getitem__(self, index):
        return Tensor(self._values[index])


def write_photos(folder):
    """Writes noise in which one channel is brighter for each class. Every fifth image has a wrong label."""
    random = np.random.default_rng(1)
    for channel, name in enumerate(CLASSES):
        (folder / name).mkdir(parents=True)
        for i in range(100):
            pixels = random.integers(0, 128, (12, 16, 3), dtype=np.uint8)
            pixels[..., (channel + (i % 5 == 4)) % 3] += 120
            Image.fromarray(pixels).save(folder / name / f"{i}.png")
    return folder


def program(*arguments):
    """Returns the JSON of the program itself, without the package."""
    command = [_programs.path("coordinator"), *map(str, arguments), "--output=json"]
    return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)


def programs(pid=None):
    """Lists the running programs that a process has started."""
    found = []
    for child in psutil.Process(pid).children(recursive=True):
        try:
            if child.name().startswith("coordinator") and child.status() != psutil.STATUS_ZOMBIE:
                found.append(child)
        except psutil.NoSuchProcess:
            pass
    return found


def ended(process):
    try:
        return not process.is_running() or process.status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


def until(condition):
    """Polls for a change in another process, and returns the condition's value."""
    deadline = time.monotonic() + PATIENCE
    while not (value := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.05)
    return value


def stored_notes():
    """Returns the texts of all notes of the runs below the working directory. A run prints only three."""
    return "\n".join(note["text"] for path in Path().rglob("notes.json") for note in json.loads(path.read_bytes()))
