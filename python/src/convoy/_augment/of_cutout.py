"""Translates a user's own cutout: a fixed number of equal boxes of one colour.

Test images show the boxes' number, size and colour, which are whole numbers, so the step is exact. The user's own
image must then confirm it. The draws are seeded, so a script always gets the same step.
"""

import contextlib
from collections import Counter
from typing import Any, NamedTuple

import numpy as np

from .. import _generators
from .probe import ROUNDING, Probe, Unrecognised, as_bytes, changes, expect, probability
from .step import NOTES, Seen, Step, step

_CONFIRMATIONS = 8  # draws


def cutout(transform: Any, seen: Seen) -> Step | None:
    with _generators.preserved(), contextlib.suppress(Unrecognised):
        probe = Probe(transform, seen)
        expect(probe.uses_generators())
        covering = occlusion(probe)
        found = _holes(covering) | covering.arguments
        _confirm(probe, found)
        return found | {NOTES: [f"became the step {found['type']}, with parameters measured on test images"]}
    return None


def _confirm(probe: Probe, found: Step) -> None:
    """On the user's image, the transform must fill the same pixels as on a test image, and change no others."""
    fill = np.array(found["fill"])[:, None, None]
    unlike_fill = np.broadcast_to((fill + 128) % 256, probe.shape)
    for seed in range(_CONFIRMATIONS):
        covered = np.abs(probe(unlike_fill, seed) - unlike_fill) > 1
        filled = np.where(covered, probe(unlike_fill, seed), probe.pixels)
        expect(np.abs(probe(probe.pixels, seed) - filled).max() <= ROUNDING)


class Occlusion(NamedTuple):
    """What a transform has covered with one colour, in the draws that have changed the image."""

    covered: Any  # for each pixel, the share of those draws that have covered it
    bounds: Any  # a row for each draw: the top, left, height and width around its covered pixels, and their number
    size: tuple[int, int] | None  # of the boxes, unless it varies
    arguments: dict[str, Any]  # a step's p and fill


def occlusion(probe: Probe) -> Occlusion:
    fill: Any = None
    covered = np.zeros(probe.shape[1:])
    heights: Counter[int] = Counter()
    widths: Counter[int] = Counter()
    bounds = []
    for image, result in changes(probe):
        mask = (np.abs(result - image) > ROUNDING).any(0)
        fill = result[:, mask][:, :1] if fill is None else fill
        expect(np.abs(result[:, mask] - fill).max() <= ROUNDING)
        covered += mask
        heights.update(_run_lengths(mask.T))
        widths.update(_run_lengths(mask))
        rows, columns = np.flatnonzero(mask.any(1)), np.flatnonzero(mask.any(0))
        bounds.append((rows[0], columns[0], np.ptp(rows) + 1, np.ptp(columns) + 1, mask.sum()))
    size = heights.most_common(1)[0][0], widths.most_common(1)[0][0]
    one_size = heights[size[0]] > heights.total() / 4 and widths[size[1]] > widths.total() / 4
    arguments = {"p": probability(len(bounds)), "fill": as_bytes(fill[:, 0])}
    return Occlusion(covered / len(bounds), np.array(bounds), size if one_size else None, arguments)


def _run_lengths(mask: Any) -> list[int]:
    edges = np.flatnonzero(np.diff(mask, prepend=False, append=False))
    return [int(length) for length in edges[1::2] - edges[::2]]


def _holes(covering: Occlusion) -> Step:
    """Finds the number and the placement of equal boxes from how often each pixel was covered."""
    covered, size, draws = covering.covered, covering.size, len(covering.bounds)
    if size is None:
        raise Unrecognised

    def chance(side: int, length: int, inside: bool) -> Any:
        starts = np.arange(side - length + 1) if inside else np.arange(side) - length // 2
        offsets = np.arange(side)[:, None] - starts
        return ((offsets >= 0) & (offsets < length)).mean(1)

    for inside in (False, True):
        once = np.outer(chance(covered.shape[0], size[0], inside), chance(covered.shape[1], size[1], inside))
        holes = int(np.argmin([abs((1 - (1 - once) ** n - covered).mean()) for n in range(1, 65)])) + 1
        expected = 1 - (1 - once) ** holes
        if (np.abs(covered - expected) <= 5 * np.sqrt(expected * (1 - expected) / draws) + 3 / draws).all():
            if inside:
                return step("coarse_dropout", holes=holes, height=size[0], width=size[1])
            return step("cutout", holes=holes, size=size)
    raise Unrecognised
