"""The input of a network: what a script's data says that it is, and what a trained model has recorded."""

import itertools
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from .._errors import unsupported
from . import geometry, planes, values
from .geometry import Geometry
from .pipeline import Pipeline, Sample
from .planes import Planes
from .values import Values

_MIN_LEVELS = 4  # of a byte, in a usual image
_MAX_COARSE_DISTANCE = 4  # levels; see planes.coarse_distance


class Input(NamedTuple):
    channels: int
    geometry: Geometry
    values: Values

    @staticmethod
    def of_card(card: Mapping[str, Any]) -> "Input":
        steps = Geometry(*(card[name] for name in Geometry._fields))
        return Input(card["channels"], steps, values.UNIT.normalised(card["mean"], card["std"]))

    def photo_for(self, array: Any) -> Any:
        """Returns the H×W×C bytes that become a normalised tensor again. Any other array stays as it is."""
        image = planes.of(array)
        if image is None or len(image) != self.channels or not self.values.describes([image]):
            return array
        levels = self.geometry.ordered(self.values.levels(image))
        if image.shape[1:] == self.geometry.size:
            levels = self.geometry.photo_for(levels)
        return (levels / 255).transpose(1, 2, 0)


class Normalisation(NamedTuple):
    values: Values
    stated: bool  # by a transform, a keyword or a model; otherwise it is measured in the floats
    exact: bool


def normalisation(pipelines: Sequence[Pipeline], known: Values | None, thorough: bool) -> Normalisation:
    """Finds the values of all splits. Unless it is `thorough`, any floats from 0 to 1 count as ToTensor's."""
    own = [_choose(p.declared(), p.plain_samples()) or _declared_for_draws(p) for p in pipelines]
    stated = [found for found in own if found]
    for other in stated[1:]:
        if not other.is_like(stated[0]):
            raise unsupported(
                "the transform Normalize",
                f"one split has {stated[0]}, and another {other}: a model has one input, so normalise all alike",
            )
    # Draws may leave the range from black to white, as noise does. They are clipped, so they do not decide it.
    if fixed := [p for p in pipelines if not p.source.drawn]:
        pipelines = fixed
    elif stated:
        return Normalisation(stated[-1], True, True)
    samples = [image for p in pipelines for image in p.plain_samples()]
    if chosen := _choose(stated[::-1] + ([known] if known and known.describes(samples) else []), samples):
        return Normalisation(chosen, True, chosen.is_exact(samples))
    if not thorough and values.UNIT.describes(samples):
        return Normalisation(values.UNIT, True, True)
    measured, exact = values.measure(samples)
    levels = [measured.levels(image).round() for image in samples]
    spanned = (np.min([x.min((1, 2)) for x in levels], 0) == 0) & (np.max([x.max((1, 2)) for x in levels], 0) == 255)
    if not (exact and spanned.all() and measured in values.USUAL):  # other images may have further values
        each = (map(p.scaling.floats, (p.read(k)[0].image for k in p.source.positions)) for p in pipelines)
        measured, exact = values.measure(itertools.chain.from_iterable(each))
    return Normalisation(measured, False, exact)


def _declared_for_draws(pipeline: Pipeline) -> Values | None:
    return next(iter(pipeline.declared()), None) if pipeline.source.drawn else None


def check_contrast(pipelines: Sequence[Pipeline], final: Values) -> None:
    """Refuses floats of which bytes would keep almost nothing, because a few values lie far from all others."""
    spans = [np.ptp(final.levels(image)) for p in pipelines for image in p.plain_samples()]
    if 0 < (usual := float(np.median(spans))) < _MIN_LEVELS:
        raise unsupported(
            "the images' floats",
            f"they reach from {min(final.black):.4g} to {max(final.white):.4g}, but a usual image spans only "
            f"{usual / 255:.2%} of that, and Convoy stores 256 levels: clamp the outliers, or give uint16 arrays",
        )


def _choose(candidates: Sequence[Values], images: Sequence[Planes]) -> Values | None:
    """Returns the first candidate that gives the images exactly, or else the first that covers them."""
    covering = [candidate for candidate in candidates if candidate.covers(images)]
    return min(covering, key=lambda candidate: not candidate.is_exact(images), default=None)


def fitting(pipeline: Pipeline, final: Values) -> tuple[Geometry, float]:
    """Returns the steps from a photo to a split's items, and how far their result is from those, in levels."""
    guess = geometry.declared(pipeline.calls, *pipeline.shape[1:])
    if pipeline.source.drawn:
        return guess._replace(order=_order_of_colours(pipeline)), 0
    if not (pairs := _photos_and_pixels(pipeline, final)):
        return guess, 0
    if not pipeline.random:
        return geometry.closest(guess, pairs)
    # Only the steps before the first random one can be seen, and their results may differ in size.
    seen = [_closest_head(pipeline, pair) for pair in pairs]
    return guess._replace(order=seen[0][0].order), float(np.mean([distance for _, distance in seen]))


def _closest_head(pipeline: Pipeline, pair: tuple[Planes, Planes]) -> tuple[Geometry, float]:
    """Fits the transforms before the first random one to a photo and their result."""
    return geometry.closest(geometry.declared(pipeline.calls[: pipeline.cut], *pair[1].shape[1:]), [pair])


def differs_beyond_resampling(pipeline: Pipeline, input: Input) -> bool:
    """Reports whether the items differ from the input's result for their photos even in their coarse layout.

    Another library's resizing changes only fine detail. A file that the Dataset has not turned upright, or has put on
    another background, is still the same picture, so it does not count.
    """
    distances = []
    for sample, pair in _sample_pairs(pipeline, input.values):
        if not (sample.item.file and planes.is_turned_or_transparent(sample.item.file)):
            steps = _closest_head(pipeline, pair)[0] if pipeline.random else input.geometry
            distances.append(planes.coarse_distance(steps.ordered(steps.apply(pair[0])), pair[1]))
    return bool(distances) and float(np.mean(distances)) > _MAX_COARSE_DISTANCE


def _order_of_colours(pipeline: Pipeline) -> str:
    """Compares a file with the image that enters the first transform. Later images of a draw are random."""
    sample = pipeline.samples[0]
    first = planes.as_bytes(sample.calls[0].given, pipeline.channels) if sample.calls else None
    photo = planes.decoded(sample.item.file, pipeline.channels) if sample.item.file else None
    if first is None or photo is None:
        return "rgb"
    return "bgr" if planes.distance(photo[::-1], first) < planes.distance(photo, first) else "rgb"


def crops_unresized(pipeline: Pipeline) -> bool:
    """Reports whether CenterCrop cuts a number of pixels out of photos that nothing has resized."""
    for sample in pipeline.samples[::3]:
        crop = next((call for call in sample.calls if call.is_a("Resize", "CenterCrop", "SmallestMaxSize")), None)
        if crop is None or not crop.is_a("CenterCrop"):
            return False
        photo = planes.decoded(sample.item.file, 1) if sample.item.file else planes.of(sample.calls[0].given)
        if photo is None or photo.shape[1:] != planes.size_of(crop.given):
            return False
    return True


def reads_files_otherwise(pipeline: Pipeline, input: Input) -> bool:
    """Reports whether the images that enter the first transform differ from those that the program reads."""
    for sample in pipeline.samples[::3]:
        first = planes.as_bytes(sample.calls[0].given, pipeline.channels) if sample.calls else None
        if first is None or not sample.item.file or (photo := planes.decoded(sample.item.file, len(first))) is None:
            continue
        if min(planes.distance(x, first) for x in (photo, input.geometry.ordered(photo))) > geometry.SIMILAR:
            return True
    return False


def repeats(input: Input, pipeline: Pipeline) -> bool:
    """Reports whether an input's steps turn a split's photos into its items."""
    pairs = _photos_and_pixels(pipeline, input.values)
    return bool(pairs) and input.geometry.distance(pairs) <= geometry.SIMILAR


def _photos_and_pixels(pipeline: Pipeline, final: Values) -> list[tuple[Planes, Planes]]:
    return [pair for _, pair in _sample_pairs(pipeline, final)]


def _sample_pairs(pipeline: Pipeline, final: Values) -> Iterator[tuple[Sample, tuple[Planes, Planes]]]:
    """Yields some samples, each with its photo and the pixels of its item."""
    for sample, plain in list(zip(pipeline.samples, pipeline.plain_samples(), strict=True))[::3]:
        photo = planes.decoded(sample.item.file, pipeline.channels) if sample.item.file else None
        if photo is None and sample.calls:
            photo = planes.as_bytes(sample.calls[0].given, pipeline.channels)
        if photo is not None:
            yield sample, (photo, final.levels(plain).round().clip(0, 255).astype(np.uint8))
