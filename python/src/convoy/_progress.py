"""Draws progress in a notebook. Elsewhere the program prints its own."""

import contextlib
import contextvars
import importlib
import sys
from collections.abc import Iterator
from html import escape
from typing import Any

from ._format import headline

_muted = contextvars.ContextVar("muted", default=False)


@contextlib.contextmanager
def muted() -> Iterator[None]:
    """Drops the messages of a notebook's commands during the block."""
    token = _muted.set(True)
    try:
        yield
    finally:
        _muted.reset(token)


def in_notebook() -> bool:
    ipython = sys.modules.get("IPython")  # a kernel has imported it
    return ipython is not None and hasattr(ipython.get_ipython(), "kernel")


class Progress:
    """One output of a cell, which is replaced in place. It appears with the first event."""

    def __init__(self) -> None:
        self._handle: Any = None

    def message(self, text: str) -> None:
        """Passes on what the program has written to stderr."""
        if not _muted.get():
            print(text, end="", file=sys.stderr, flush=True)

    def show(self, html: str, text: str) -> None:
        bundle = {"text/html": html, "text/plain": text}
        if self._handle is None:
            self._handle = importlib.import_module("IPython.display").display(bundle, raw=True, display_id=True)
        else:
            self._handle.update(bundle, raw=True)

    def status(self, status: dict[str, Any]) -> None:
        parts = [status["name"], f"epoch {status['epoch']}/{status['epochs']}"]
        parts.append(f"step {status['training_steps']}/{status['training_steps_total']}")
        if status.get("features_total"):
            parts.append(f"features of {status.get('features_done', 0)}/{status['features_total']} images")

        def shown(field: str, pattern: str) -> str:
            return "" if status.get(field) is None else pattern.format(status[field])

        parts += [shown("train_loss", "loss {:.4f}"), headline(status, "validation"), headline(status, "test")]
        parts += [shown("seconds_left", "{:.0f} s left"), shown("reason", "{}")]
        self._bar(" · ".join(filter(None, parts)), status["work_done"], 1)

    def count(self, count: dict[str, Any]) -> None:
        self._bar(count["text"], count["done"], count["total"])

    def _bar(self, text: str, done: float, total: int) -> None:
        extent = f' value="{done}" max="{total}"' if total else ""
        self.show(f"<progress{extent}></progress> {escape(text)}", text)

    def close(self) -> None:
        """Empties the output. `show` can fill it again."""
        if self._handle is not None:
            self.show("", "")
