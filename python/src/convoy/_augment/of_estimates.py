"""Estimates a step for a user's own erasing, Gaussian noise, or rotation with zoom and shift.

Stored draws are more faithful, so such code usually gives those. But some jobs cannot train on draws, and release 7
ran them with these estimates. This file keeps their scripts working. A change of a threshold or a rounding here would
refuse such a script, or give it another model.

Each recogniser fits one kind of step to what the transform does to test images, and then checks that the step explains
the results. The draws are seeded, so a script always gets the same step.
"""

import contextlib
from collections import Counter
from typing import Any

import numpy as np

from .. import _generators
from .of_cutout import occlusion
from .probe import DRAWS, MIN_CHANGED, ROUNDING, Probe, Unrecognised, as_bytes, changes, expect, probability
from .step import NOTES, Seen, Step, step


def estimate(transform: Any, seen: Seen) -> Step | None:
    for recogniser in (_erasing, _noise, _motion):
        with _generators.preserved(), contextlib.suppress(Unrecognised):
            probe = Probe(transform, seen)
            expect(probe.uses_generators())
            found = recogniser(probe)
            how = "with parameters estimated from test images, because this job cannot train on stored draws"
            return found | {NOTES: [f"became the step {found['type']}, {how}"]}
    return None


def _rounded(value: Any) -> float:
    return float(f"{value:.2g}")


def _is_uniform(values: Any, low: float, high: float, slack: float = 0) -> bool:
    """The Kolmogorov–Smirnov test, for values that may be wrong by `slack`."""
    distance = np.abs(np.sort(values) - np.linspace(low, high, len(values))).max()
    return bool(distance <= slack + 2 * (high - low) / np.sqrt(len(values)))


def _erasing(probe: Probe) -> Step:
    """One box anywhere inside the image, with a uniform share of its area."""
    covering, sides = occlusion(probe), probe.shape[1:]
    expect(covering.size is None)  # boxes of one size are a cutout
    top, left, height, width, area = covering.bounds.T
    expect((area == height * width).all() and height.max() < sides[0] and width.max() < sides[1])
    for start, spare in ((top, sides[0] - height), (left, sides[1] - width)):
        expect(_is_uniform((start + 0.5) / (spare + 1), 0, 1, slack=0.05))
    shares = area / np.prod(sides)
    low, high = np.quantile(shares, [0.005, 0.995])
    expect(_is_uniform(shares, low, high, slack=0.1 * high))
    logs = np.log(height / width)
    ratio = np.exp(logs.mean() + np.sqrt(3) * logs.std() * np.array([-1, 1]))  # keeps their mean and deviation
    return (
        step("erasing", scale=[_rounded(low), _rounded(high)], ratio=[_rounded(v) for v in ratio]) | covering.arguments
    )


def _noise(probe: Probe) -> Step:
    """Independent Gaussian noise of one strength on each value."""
    moments = []
    for image, result in changes(probe):
        added = (result - image) / 255
        mean, sigma = added.mean((1, 2), keepdims=True), added.std((1, 2), keepdims=True)
        expect(sigma.min() > ROUNDING / 255)
        z, error = (added - mean) / sigma, 6 / np.sqrt(added.size)
        # The noise must correlate neither with that of the next channel, row or column, nor with the image.
        neighbours = [np.roll(z, 1, axis) for axis in range(3) if z.shape[axis] > 1]
        expect(all(abs((z * other).mean()) < error for other in (*neighbours, (image - image.mean()) / image.std())))
        moments.append((mean.mean(), sigma.mean(), np.abs(z).mean()))
    means, sigmas, distances = np.array(moments).T
    expect(abs(distances.mean() - np.sqrt(2 / np.pi)) < 0.02)  # a Gaussian's mean absolute deviation
    expect(max(means.std(), sigmas.std()) < sigmas.mean() * (0.02 + 1.5 / np.sqrt(np.prod(probe.shape))))
    return step("gaussian_noise", probability(len(means)), mean=round(means.mean(), 2), sigma=_rounded(sigmas.mean()))


def _motion(probe: Probe) -> Step:
    """A rotation, a zoom and a shift. Two ramps show where each pixel near the centre has come from."""
    sides = np.array(probe.shape[:0:-1])  # x, y
    expect(sides.min() >= 16)
    points = np.moveaxis(np.indices(probe.shape[1:])[::-1], 0, -1) + 0.5 - sides / 2
    central = (np.abs(points) < sides.min() / 5).all(-1)
    ramps = np.moveaxis(points / sides * 254 + 127.5, -1, 0)
    solver = np.linalg.pinv(np.column_stack([points[central], np.ones(central.sum())]))
    sampling, draws = _Sampling(probe, points, sides), []
    for seed in range(DRAWS):
        sources = (np.column_stack([probe(ramp, seed)[0][central] for ramp in ramps]) - 127.5) / 254 * sides
        fitted = solver @ sources
        (a, c), (b, d), offset = fitted
        # A rotation with a zoom neither shears nor mirrors.
        expect(abs(a - d) < 0.15 and abs(b + c) < 0.15 and a * d - b * c > 0.01)
        if seed < DRAWS // 10:
            sampling.check(fitted, seed)
        shift = -np.linalg.solve(fitted[:2].T, offset)
        draws.append((np.degrees(np.arctan2(b - c, a + d)), 2 / np.hypot(b - c, a + d) - 1, *shift))
        expect(seed != DRAWS // 10 or np.ptp(draws, axis=0).any())  # gives up early if nothing moves
    return _movements(np.array(draws), sides, sampling.arguments())


class _Sampling:
    """Checks fitted movements on a whole image of waves, which also shows the filter and the fill."""

    def __init__(self, probe: Probe, points: Any, sides: Any) -> None:
        self.probe, self.points, self.sides = probe, points, sides
        self.image = 4 * np.rint(self._waves(points) / 4)
        self.nearest = True
        self.fills: set[tuple[int, ...]] = set()

    def _waves(self, points: Any) -> Any:
        phases = np.arange(self.probe.shape[0])[:, None, None, None]
        return 128 + 50 * np.sin(5 * points / self.sides + phases).sum(-1)

    def check(self, fitted: Any, seed: int) -> None:
        result, sources = self.probe(self.image, seed), self.points @ fitted[:2] + fitted[2]
        beyond = (np.abs(sources) - self.sides / 2).max(-1)
        margin = 1.5 + self.sides.max() / 100
        inside, outside = beyond < -margin, beyond > margin
        pixel = 500 / self.sides.min()  # the largest difference between neighbours
        expect(inside.any() and np.abs(result - self._waves(sources))[:, inside].max() < 6 + 1.5 * pixel)
        self.nearest &= not (np.rint(result[:, inside]) % 4).any()
        if outside.any():
            self.fills |= {tuple(as_bytes(end)) for end in (result[:, outside].min(1), result[:, outside].max(1))}
        expect(len(self.fills) <= 1)

    def arguments(self) -> dict[str, Any]:
        return {"filter": "nearest" if self.nearest else "bilinear", "fill": next(iter(self.fills), None)}


def _movements(draws: Any, sides: Any, sampling: dict[str, Any]) -> Step:
    """`draws` has a row for each image: the angle, the zoom less 1, and the shifts to the right and down."""
    pixel = 0.6 + sides.max() / 254
    errors = np.array([240 / sides.min(), 4 / sides.min(), 1, 1]) * pixel  # of the measurement
    used = np.abs(draws).max(0) > errors
    expect(used.any())
    angles = Counter(int(v) for v in np.rint(draws[:, 0] / 5) * 5 % 360)
    few_angles = len(np.unique(draws.round(3), axis=0)) == len(angles) <= 12
    if few_angles and not used[1:].any():
        options = [step("affine", degrees=[angle, angle], **sampling) for angle in sorted(angles)]
        return step("choice", weights=[round(angles[angle] / DRAWS, 2) for angle in sorted(angles)], steps=options)
    # The transform moves either every image, or only some, with a probability.
    for applied in (draws, draws[(np.abs(draws) > errors / 10).any(1)]):
        expect(len(applied) >= MIN_CHANGED)
        low, high = applied.min(0) * used, applied.max(0) * used
        uniform = all(_is_uniform(applied[:, k], low[k], high[k], errors[k] * 0.75) for k in np.flatnonzero(used))
        if uniform and (np.abs(low + high) <= 2 * errors + 0.1 * high)[2:].all():
            return step(
                "affine",
                probability(len(applied)),
                degrees=[round(low[0]), round(high[0])],
                scale=[round(1 + low[1], 2), round(1 + high[1], 2)],
                translate=[_rounded(v) for v in (high - low)[2:] / 2 / sides],
                **sampling,
            )
    raise Unrecognised
