"""Runs a copy of a user's own transform on test images."""

import copy
import sys
from collections.abc import Iterator
from typing import Any

import numpy as np
import torch

from .. import _generators
from .step import Seen, per_channel

DRAWS = 1000
ROUNDING = 0.01  # of floats on the scale of bytes
MIN_CHANGED = 50  # draws


class Unrecognised(Exception):
    """The transform does not behave like the step that is tried."""


def expect(condition: Any) -> None:
    if not condition:
        raise Unrecognised


class Probe:
    """Takes and returns arrays of channels × height × width, on the scale of bytes. It seeds the global generators."""

    def __init__(self, transform: Any, seen: Seen) -> None:
        self.transform, self.sample, self.shape = transform, seen.sample, tuple(seen.shape)
        self.black, span = np.array([seen.black, seen.spans], np.float32)[..., None, None]
        self.like = np.asarray(seen.sample)
        self.unit = span / 255
        self.pixels = self._on_scale(self.like)  # of the user's image

    def __call__(self, pixels: Any, seed: int) -> Any:
        _generators.seed(seed)
        try:
            given = self._like_sample(self.black + self.unit * np.broadcast_to(np.float32(pixels), self.shape))
            result = copy.deepcopy(self.transform)(given)
            values = np.asarray(result)
            expect(isinstance(result, type(given)) and values.shape == self.like.shape)
        except Exception as error:  # the user's code may raise anything
            raise Unrecognised from error
        return self._on_scale(values)

    def _on_scale(self, values: Any) -> Any:
        if values.shape != self.shape:
            values = np.atleast_3d(values).transpose(2, 0, 1)
        return (values - self.black) / self.unit

    def uses_generators(self) -> bool:
        """Reports whether the transform draws from a global generator. Otherwise no seed can vary or repeat it."""
        _generators.seed(0)
        untouched = _generators.states()
        self(128, 0)
        return _generators.states() != untouched

    def _like_sample(self, values: Any) -> Any:
        like = self.like
        if like.shape != self.shape:
            values = values.transpose(1, 2, 0).reshape(like.shape)
        values = np.ascontiguousarray(values if like.dtype.kind == "f" else np.rint(values), like.dtype)
        if isinstance(self.sample, np.ndarray):
            return values
        return torch.from_numpy(values) if torch.is_tensor(self.sample) else sys.modules["PIL.Image"].fromarray(values)


def changes(probe: Probe) -> Iterator[tuple[Any, Any]]:
    """Yields each speckled image that the transform has changed, with its result. They differ in brightness."""
    speckles = 22 * np.random.default_rng(1).integers(2, size=probe.shape).astype(np.float32)
    count = 0
    for seed in range(DRAWS):
        image = speckles + (97, 131)[seed % 2]
        result = probe(image, seed)
        if np.abs(result - image).max() > ROUNDING:
            count += 1
            yield image, result
        expect(count or seed < DRAWS // 10)
    expect(count >= MIN_CHANGED)


def probability(count: int) -> float:
    """Prefers a round number within the sampling error."""
    share = count / DRAWS
    near = abs(round(share, 1) - share) <= 2 * np.sqrt(share * (1 - share) / DRAWS)
    return round(share, 1) if near else round(20 * share) / 20


def as_bytes(values: Any) -> list[int]:
    return per_channel(np.clip(np.rint(values), 0, 255).astype(int).tolist())
