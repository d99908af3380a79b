"""Reads a script's tensors back into pixels, for any command that takes data."""

import dataclasses
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from .._data.forms import Part
from .._notices import caution, note
from . import geometry, inputs, pipeline, values
from .geometry import Geometry
from .inputs import Input
from .pipeline import Pipeline
from .storage import Storage


class Split(NamedTuple):
    part: Part
    pipeline: Pipeline

    @property
    def trains(self) -> bool:
        return self.part.split in (None, "train")


def splits_of(parts: Sequence[Part], files_too: bool = False) -> list[Split]:
    """Returns the parts that have tensors or transforms. The program can read a plain ImageFolder itself."""
    found = [(part, pipeline.of(part.source)) for part in parts if part.source and (files_too or not part.rgb)]
    return [Split(part, own) for part, own in found if own]


def stored(split: Split, storage: Storage, exact: bool) -> Part:
    colour = split.pipeline.channels == 3
    # The program would keep one channel of grey images.
    looks_grey = all((sample.image == sample.image[:1]).all() for sample in split.pipeline.samples)
    rgb = colour and (exact or looks_grey)
    return dataclasses.replace(split.part, examples=storage.examples(exact), exact=exact, rgb=rgb)


def replaced(parts: Sequence[Part], new: Sequence[Part]) -> list[Part]:
    by_split = {part.split: part for part in new}
    return [by_split.get(part.split, part) for part in parts]


def warn_if_random(split: Split) -> None:
    if split.pipeline.random:
        caution(
            "random_evaluation",
            f"the {split.part.split or 'given'} images are evaluated without {pipeline.names(split.pipeline.random)}, "
            "so your own evaluation will vary around another figure",
            "give them only fixed transforms",
        )


def for_model(parts: Sequence[Part], card: Callable[[], Mapping[str, Any]]) -> list[Part]:
    """Returns parts whose images become the user's tensors again under a trained model's input steps."""
    splits = [split for split in splits_of(parts) if split.pipeline.channels in (1, 3)]
    if not splits:
        return list(parts)
    for split in splits:
        warn_if_random(split)
    wanted = Input.of_card(fields) if (fields := card()) else None
    return _as_pixels(parts, splits, wanted, measuring=False, exact="script_transform" in fields)


def for_input(parts: Sequence[Part], input: Input | None) -> list[Part]:
    """Returns the pixels of unlabelled images for a job's input, or those of a set that no model reads."""
    splits = [split for split in splits_of(parts) if split.pipeline.channels in (1, 3)]
    if random := [call for split in splits for call in split.pipeline.random]:
        note("without_random_transforms", f"the images are read without {pipeline.names(random)}")
    return _as_pixels(parts, splits, input, measuring=input is None) if splits else list(parts)


def _as_pixels(
    parts: Sequence[Part], splits: Sequence[Split], wanted: Input | None, measuring: bool, exact: bool = False
) -> list[Part]:
    """Without `measuring`, a transform or the wanted input must state the normalisation.

    `exact` marks even plain images as prepared by a script, which a model with a transform of its own demands.
    """
    found = inputs.normalisation([split.pipeline for split in splits], wanted.values if wanted else None, False)
    if not (found.stated or (measuring and found.exact)):  # the refusal of such floats has a remedy
        return list(parts)
    agrees = wanted is not None and found.values.is_like(wanted.values)
    batched = any(split.pipeline.source.loader is not None for split in splits)  # and so meant for a network
    if wanted and not agrees and (batched or not found.values.is_plain):
        caution(
            "other_normalisation",
            f"the images are normalised with {found.values}, but the model gets its own input, with {wanted.values}",
        )
    new = []
    for split in splits:
        p = split.pipeline
        steps = Geometry(*p.shape[1:])
        if wanted and (agrees or geometry.declared(p.calls, *steps.size).crop_pct < 1):
            steps = wanted.geometry
        is_image = len(getattr(p.samples[0].item.image, "shape", p.shape)) > 1
        if exact or p.random or not (is_image and found.values.is_like(values.UNIT) and steps.only_resizes):
            new.append(stored(split, Storage(p, Input(p.channels, steps, found.values), trains=False), exact=True))
    return replaced(parts, new)
