"""Tables as text and as HTML. All text is escaped here."""

from collections.abc import Mapping, Sequence
from html import escape
from typing import Any

# The most rows that a repr shows.
ROWS = 60

# The fields that have a target's value, and how the headings of their columns begin.
VALUES = {"true_value": "true_", "predicted_value": "predicted_", "old_value": "old_", "new_value": "new_"}


def cell(value: Any) -> str:
    if isinstance(value, float):
        return f"{value:.4g}" if abs(value) < 1000 else f"{value:.0f}"
    if isinstance(value, list | tuple):
        return ("×" if all(isinstance(v, int) for v in value) else ", ").join(map(cell, value))
    text = "" if value is None else str(value)
    return "".join(c if c.isprintable() else ascii(c)[1:-1] for c in text)


def headline(fields: Mapping[str, Any], split: str) -> str:
    """Returns a split's accuracy, or for a regression its error. It is empty before an evaluation."""
    accuracy, metrics = fields.get(f"{split}_accuracy"), fields.get(f"{split}_metrics") or {}
    if None not in (metrics.get("mae"), metrics.get("r2")):
        return f"{split} MAE {cell(metrics['mae'])}, R² {metrics['r2']:.3f}"
    return "" if accuracy is None else f"{split} accuracy {accuracy:.2%}"


def _cell_in(column: str, value: Any) -> str:
    """A target's value keeps more digits than a metric, because 2001.5 and 2002.4 may be far apart."""
    large = isinstance(value, float) and abs(value) > 1
    return f"{value:.7g}" if large and column.startswith(tuple(VALUES.values())) else cell(value)


def _cells(rows: Sequence[Mapping[str, Any]], columns: Sequence[str]) -> list[list[str]]:
    return [[cell(c) for c in columns]] + [[_cell_in(c, row.get(c)) for c in columns] for row in rows[:ROWS]]


def _more(rows: Sequence[Any]) -> str:
    return f"… and {len(rows) - ROWS} more" if len(rows) > ROWS else ""


def text_table(rows: Sequence[Mapping[str, Any]], columns: Sequence[str]) -> str:
    cells = _cells(rows, columns)
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    lines = ["  ".join(map(str.ljust, line, widths, strict=True)).rstrip() for line in cells]
    return "\n".join([*lines, _more(rows)]).rstrip()


def html_table(rows: Sequence[Mapping[str, Any]], columns: Sequence[str]) -> str:
    head, *body = _cells(rows, columns)
    lines = "".join(f"<tr>{_tags('td', line)}</tr>" for line in body)
    return f"<table><thead><tr>{_tags('th', head)}</tr></thead><tbody>{lines}</tbody></table>{_more(rows)}"


def html_pairs(pairs: Mapping[str, Any]) -> str:
    lines = "".join(f"<tr>{_tags('th', [cell(k)])}{_tags('td', [_cell_in(k, v)])}</tr>" for k, v in pairs.items())
    return f"<table>{lines}</table>"


def paragraph(text: str) -> str:
    return f'<p class="tex2jax_ignore mathjax_ignore">{escape(text)}</p>'


def _tags(tag: str, texts: Sequence[str]) -> str:
    # Without the classes, Jupyter would typeset a name between dollar signs as a formula.
    start = f'<{tag} class="tex2jax_ignore mathjax_ignore" style="text-align:left">'
    return "".join(f"{start}{escape(text)}</{tag}>" for text in texts)
