"""Divides the transforms of one split between Python and the program.

Fixed transforms run once, in Python, so they may be any code. From the first random one on, each call must either
have steps in `augment.transforms`, or only scale the values, as ToTensor and Normalize do. So must the Dataset's own
code between and after the calls. The image that enters that tail is stored.

A few samples propose that division, and each item must then confirm it. Otherwise the pipeline raises Unconfirmed,
and a job stores draws of the whole code instead. The pipeline of such draws has no tail.
"""

import math
from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np

from .. import _arrays, _augment
from .._data import labels
from .._data.source import Item, Source
from .._data.watch import Call, Trace, is_random
from .._errors import Unconfirmed, Unsupported, unsupported
from . import planes, traces, values
from .planes import Planes
from .values import Values

_SAMPLES = 12
_SAMPLE_VALUES = 1 << 26  # fewer samples are taken of large photos
# The samples show that these calls scale all images alike. Any other call may do so only for some.
_CONVERSIONS = (
    *("ToTensor", "PILToTensor", "ToImage", "ToPILImage", "ToPureTensor", "ToTensorV2"),
    *("ToDtype", "ConvertImageDtype", "ToFloat", "Normalize"),
)


class Sample(NamedTuple):
    """An item, with all that has happened to it."""

    position: int
    item: Item
    calls: list[Call]

    @property
    def image(self) -> Planes:
        shapes = [found.shape for call in self.calls if (found := planes.of(call.given)) is not None]
        return planes.of(self.item.image, shapes[-1] if shapes else None)


class _Link(NamedTuple):
    """A linear function that the samples show in the tail: that of a call, or of the code that follows it."""

    at: int
    follows_call: bool
    function: Values


def _probe(source: Source, position: int) -> tuple[Sample, Trace]:
    trace = traces.Copying() if source.drawn else traces.Probe()
    return Sample(position, source.traced(position, trace), trace.calls), trace


def of(source: Source) -> "Pipeline | None":
    """Returns None unless the items are floats, or bytes from transforms or from stored draws."""
    if source.unconfirmed:
        raise source.unconfirmed
    if not source.positions:
        return None
    first, trace = _probe(source, source.positions[0])
    if first.image is None:
        if first.calls and not isinstance(first.item.image, str | bytes):
            culprit = next((call for call in first.calls if planes.of(call.made) is None), None)
            what = f"the transform {culprit.name}" if culprit else f"the transforms {names(first.calls)}"
            raise unsupported(what, "an item must be a single image: keep one view, as CenterCrop or RandomCrop does")
        return None
    has_code = bool(first.calls) or source.drawn
    if first.image.dtype.kind != "f" and not (first.image.dtype == np.uint8 and has_code):
        return None
    held = sum(6 * math.prod(planes.size_of(call.given)) for call in first.calls) + first.image.size
    positions = source.spread(min(_SAMPLES, max(3, _SAMPLE_VALUES // held)))
    samples = [first, *(_probe(source, position)[0] for position in positions[1:])]
    return Pipeline(source, samples, trace.mixing) if all(s.image is not None for s in samples) else None


def names(calls: Sequence[Call]) -> str:
    return ", ".join(dict.fromkeys(call.name for call in calls))


class Pipeline:
    def __init__(self, source: Source, samples: list[Sample], mixing: dict[str, Any]) -> None:
        self.source, self.samples, self.mixing = source, samples, mixing
        self.calls = samples[0].calls
        self.shape: planes.Shape = samples[0].image.shape
        self.channels = self.shape[0]
        self.random = [call for sample in samples for call in sample.calls if call.random]
        self.may_estimate = False  # as in _augment.Seen
        self.cut = len(self.calls)  # the first call of the tail
        self.scaling = values.BYTES  # from the values that enter the tail to the item's
        self._stepping: list[tuple[Call, Values]] = []  # the tail's calls that become steps, with such a scaling
        self._links: list[_Link] = []  # those that each item must confirm
        self._answers = traces.answers(self.calls)
        self._replays = True  # until the user's own code uses a result of the tail
        if self.random:
            for sample in samples:
                self._check_calls(sample.calls, sample.position)
            self.cut_at(min(k for sample in samples for k, call in enumerate(sample.calls) if call.random))
        elif not source.drawn:
            self._skip_conversions()
        if self.cut < len(self.calls) and not all(map(self._keeps_label, samples)):
            if self.random:
                raise source.own_code(
                    "it gives another item each time, or computes the label from the transformed image"
                )
            self.cut_at(len(self.calls))

    def _keeps_label(self, sample: Sample) -> bool:
        return repr(labels.plain(self.read(sample.position)[0].label)) == repr(labels.plain(sample.item.label))

    def _skip_conversions(self) -> None:
        """Lets the last conversions to floats be the tail. For a small image, they take most of the time."""
        cut = len(self.calls)
        while cut and self.calls[cut - 1].is_a("ToTensor", "ToImage", "ToDtype", "Normalize"):
            cut -= 1
        if cut < self.cut and all(
            self._are_usual(s.calls) and s.item.image is s.calls[-1].result for s in self.samples
        ):
            self.try_cut_at(cut, values.BYTES)

    def _are_usual(self, calls: Sequence[Call]) -> bool:
        same = (traces.are_same(a.transform, b.transform) for a, b in zip(calls, self.calls, strict=True))
        return len(calls) == len(self.calls) and all(same)

    def _check_calls(self, calls: Sequence[Call], position: int) -> None:
        if not self._are_usual(calls):
            raise Unconfirmed(
                f"the choice of the transforms {names(self.random or calls)}",
                f"example {position} passes other transforms than example {self.samples[0].position}",
                "give all examples the same",
                self.source.data,
            )

    def entering(self, at: int) -> list[Planes]:
        """Returns the samples' images before a call, or after all. They have the item's channels."""
        return [self._planes(s.calls[at].given if at < len(self.calls) else s.item.image) for s in self.samples]

    def _planes(self, image: Any) -> Planes:
        found = planes.of(image, self.shape)
        return None if found is None else planes.in_channels(found, self.channels)

    def cut_at(self, cut: int) -> None:
        """Lets the tail begin with a call, or raises Unsupported and changes nothing."""
        scaling, stepping, links = values.BYTES, [], []
        for at in reversed(range(cut, len(self.calls))):
            call, made = self.calls[at], [self._planes(sample.calls[at].made) for sample in self.samples]
            if (after := values.relation(list(zip(made, self.entering(at + 1), strict=True)))) is None:
                raise self.source.own_code(f"it changes the image after {call.name}, and so after a random transform")
            scaling = after.then(scaling)
            links += [] if call.passed_on else [_Link(at, True, after)]
            shapes = call.is_a("Resize", "CenterCrop", "Pad", "SmallestMaxSize", "Grayscale")
            fixed = not shapes and not any(sample.calls[at].random for sample in self.samples)
            if fixed and (own := values.relation(list(zip(self.entering(at), made, strict=True)))):
                scaling = own.then(scaling)
                links += [] if call.is_a(*_CONVERSIONS) else [_Link(at, False, own)]
            else:
                stepping.append((call, scaling))
        self.cut, self.scaling, self._stepping, self._links = cut, scaling, stepping[::-1], links

    def steps(self, final: Values) -> list[dict[str, Any]]:
        """Returns the tail as steps of `augment.transforms`. `final` has the item's values."""
        found = []
        for call, scaling in self._stepping:
            ends = (tuple(np.broadcast_to(end, self.channels).tolist()) for end in final.then(scaling.inverse()))
            shape = (self.channels, *planes.size_of(call.given))
            found += self._steps_of(call, _augment.Seen(shape, next(ends), next(ends), call.given, self.may_estimate))
        return found

    def _steps_of(self, call: Call, seen: _augment.Seen) -> list[dict[str, Any]]:
        what, remedy = f"the transform {call.name}", "leave it out here"
        try:
            found = _augment.steps(call.transform, seen)
        except Unsupported as refusal:
            what = f"the transform {refusal.operator}"
            raise Unconfirmed(what, "it has no equivalent", remedy, self.source.data) from refusal
        given = planes.of(call.given, self.shape)
        if self.channels == 1 and (given != given[:1]).any() and _augment.depends_on_colours(found):
            raise Unconfirmed(what, "it changes colours, but the stored image is grey", remedy, self.source.data)
        return found

    def try_cut_at(self, cut: int, final: Values) -> bool:
        """Moves the cut to an earlier call, if the program can do the calls in between."""
        before = self.cut
        try:
            self.cut_at(cut)
            self.steps(final)
        except Unsupported:
            self.cut_at(before)
        return self.cut == cut

    def plain_samples(self) -> list[Planes]:
        """Returns the samples with the item's values, but without random changes."""
        if not self.random:
            return [sample.image for sample in self.samples]
        return [self.scaling.floats(image) for image in self.entering(self.cut)]

    def declared(self) -> list[Values]:
        """Returns the item's values as Normalize states them, and as they follow from the bytes that were seen."""
        found = []
        if stated := [c for c in self.calls if c.is_a("Normalize", "ImageClassification")]:
            first = planes.of(stated[0].given)
            given = values.BYTES if first.dtype.kind == "f" and first.max() > 2 else values.UNIT
            for call in stated:
                given = given.normalised(call.transform.mean, call.transform.std)
            found.append(given)
        pairs = [(self._last_bytes(s), plain) for s, plain in zip(self.samples, self.plain_samples(), strict=True)]
        return found + ([related] if (related := values.relation(pairs)) else [])

    def _last_bytes(self, sample: Sample) -> Planes | None:
        images = [self._planes(call.given) for call in sample.calls[: self.cut + 1]]
        last = next((image for image in reversed(images) if image is not None and image.dtype == np.uint8), None)
        return planes.decoded(sample.item.file, self.channels) if last is None and sample.item.file else last

    def read(self, position: int) -> tuple[Item, list[Call]]:
        """Returns an item whose image is the one that enters the tail, and its calls."""
        if self.random and not (self._replays and all(link.follows_call for link in self._links)):
            return self._read_whole(position)
        trace = traces.Replay(self._answers, self.cut)
        image, label, file = self.source.traced(position, trace)
        if self.random or (not self.source.drawn and any(is_random(call.transform) for call in trace.calls)):
            self._check_calls(trace.calls, position)
        if self.cut == len(self.calls):
            found = self._image(image, position)
        elif self._only_passed_tail(image, trace):
            found = self._image(trace.calls[self.cut].given, position)
        elif self.random:
            self._replays = False
            return self._read_whole(position)
        else:
            image, label, _ = self.source.read(position)
            found = self.scaling.levels(self._image(image, position))
        return Item(found, label, file), trace.calls

    def _only_passed_tail(self, image: Any, trace: traces.Replay) -> bool:
        """Reports whether the tail was all that an item like the samples has passed."""
        if not (self._are_usual(trace.calls) and trace.is_unused(image)):
            return False
        return bool(self.random) or _kind(trace.calls[self.cut].given) == _kind(self.calls[self.cut].given)

    def _read_whole(self, position: int) -> tuple[Item, list[Call]]:
        """Is `read` for a tail with the user's own code. It runs the tail, and checks that code on this item."""
        trace = traces.Seeded(self.calls, self.cut, position)
        image, label, file = self.source.traced(position, trace)
        self._check_calls(calls := trace.calls, position)
        entering = [*(call.given for call in calls), image]
        for at, follows_call, function in self._links:
            pair = (calls[at].made, entering[at + 1]) if follows_call else (entering[at], calls[at].made)
            if not values.follows(function, *map(self._planes, pair)):
                where = f"after {calls[at].name}" if follows_call else f"in {calls[at].name}"
                raise self.source.own_code(f"it treats example {position} otherwise {where} than the others")
        return Item(self._image(calls[self.cut].given, position), label, file), calls

    def _image(self, image: Any, position: int) -> Planes:
        if (found := self._planes(image)) is None:
            shape = _arrays.as_numpy(image).shape if _arrays.is_array(image) else type(image).__name__
            raise unsupported(f"example {position}", f"it is no image like the others, but {shape}")
        return found


def _kind(image: Any) -> Any:
    return image.dtype if hasattr(image, "dtype") else getattr(image, "mode", None)
