"""Translates the tensors and transforms of a job's data into its `input` and `augment` keys."""

import dataclasses
import itertools
import math
import re
from collections.abc import Mapping, Sequence
from typing import Any

from .. import _arrays, _augment, _flags, _module
from .._data.forms import Part
from .._data.labels import plain
from .._data.source import Item
from .._data.watch import Call
from .._errors import BadInput, Unconfirmed, bad_input, unsupported
from .._notices import caution, note
from . import geometry, inputs, no_draws, pipeline, planes, reading, values
from .draws import Draws
from .expected import Expected
from .geometry import Geometry
from .inputs import Input
from .planes import Planes
from .reading import Split
from .storage import Storage

# The batch that confirms a translation has at most so many values, which take 256 MB.
_BATCH_VALUES = 1 << 26


class Training:
    """`parts` has the examples to write. `settings` is complete once they are written."""

    def __init__(self, parts: Sequence[Part], flags: Mapping[str, Any], unconfirmed: Sequence[Unconfirmed]) -> None:
        """`unconfirmed` says which of the user's data is stored as draws, and why."""
        self.input: Input | None = None  # stays None for images that the program prepares as it does files
        self.ready: _module.Ready | None = None
        self.expected = Expected()
        self._flags = flags
        self._module = flags["model"] if _module.is_module(flags.get("model")) else None
        self._resized = bool(flags.get("resize")) or self._sets(r"--job=|--set=input(=|\.resize|\.pad)")
        self._normalised = flags.get("mean") is not None or self._sets(r"--set=input\.(normalize|mean|std)")
        self._storages: list[tuple[Split, Storage]] = []
        self._steps: list[dict[str, Any]] = []
        self._takes_bytes = False
        self._own_steps: str | None = None  # see _judge_own_steps
        parts = self._with_bytes_as_floats(parts)
        self._draws = {
            part.split: Draws(part.source, cause, flags)
            for part, cause in itertools.product(parts, unconfirmed)
            if part.source and part.source.data is cause.data
        }
        self.parts = [self._first_draw(part) for part in parts]
        splits = reading.splits_of(self.parts, files_too=self._module is not None and not self._resized)
        if splits and self._are_images(splits):
            self._translate(splits)
        for split in self._draws.keys() - {split.part.split for split, _ in self._storages}:
            what = self._draws[split].what
            raise unsupported(
                what, "Convoy stores its draws only as 8-bit images of 1 or 3 channels: return such images"
            )

    def _first_draw(self, part: Part) -> Part:
        draws = self._draws.get(part.split)
        return dataclasses.replace(part, source=draws.source(0)[0], rgb=False) if draws else part

    def _with_bytes_as_floats(self, parts: Sequence[Part]) -> Sequence[Part]:
        """Converts arrays of bytes if the module must get them in their own range or layout, unlike a photo."""
        if self._module is None:
            return parts
        arrays = [_first_integers(part) for part in parts]
        array = arrays[0]
        if array is not None and array.dtype == "uint8":
            from .._torch import first_layer

            shapes = array.shape, planes.of(array).shape
            self._takes_bytes = any(first_layer.gets_scaled_bytes(self._module, shape) for shape in shapes)
            if self._takes_bytes:
                return [_with_floats(part, 1.0) for part in parts]
        batched = [x for part, x in zip(parts, arrays, strict=True) if x is not None and _has_loader(part)]
        if batched and not self._normalised and self._flags.get("intensity") is None:
            raise _unknown_scale(batched[0])
        if array is None or array.dtype != "uint8" or not _has_loader(parts[0]):
            return parts
        own = planes.of(array)
        has_own_layout = array.shape != own.shape and not self._takes(own.shape, own.shape)
        if has_own_layout and self._takes(own.shape, array.shape):
            return [_with_floats(part, 1 / 255) for part in parts]
        return parts

    def _takes(self, image: planes.Shape, item: tuple[int, ...]) -> bool:
        assert self._module is not None
        try:
            _module.rehearse(self._module, _module.Ready(image, item))
        except BadInput:
            return False
        return True

    @property
    def mixes(self) -> bool:
        """Whether the training loader applies MixUp or CutMix."""
        return any(split.trains and split.pipeline.mixing for split, _ in self._storages)

    def real_batch(self, size: int) -> tuple[list[Planes], list[Any]]:
        """Returns the images and labels of some training items, if they reach the module as they are."""
        if not (self.ready and self._storages and self._storages[0][0].trains):
            return [], []
        p = self._storages[0][0].pipeline
        positions = p.source.spread(min(size, max(2, _BATCH_VALUES // math.prod(p.shape))))
        if p.source.drawn and p.source.read_batch:  # other positions would each need a batch of their own
            positions = list(p.source.positions[: len(positions)])
        items = [p.source.traced(position) for position in positions]
        pairs = [(planes.of(item.image, self.ready.image), plain(item.label)) for item in items]
        pairs = [pair for pair in pairs if pair[0].shape == self.ready.image]
        return [image for image, _ in pairs], [label for _, label in pairs]

    def _sets(self, pattern: str) -> bool:
        words = _flags.arguments({name: self._flags.get(name) for name in ("job", "set")})
        return any(re.match(pattern, word) for word in words)

    def _are_images(self, splits: Sequence[Split]) -> bool:
        channels = {split.pipeline.channels for split in splits}
        if (other := channels - {1, 3}) and self._module is not None:
            from .._torch import conversion

            if conversion.input_channels(self._module) in other:
                raise unsupported(f"images of {other.pop()} channels", "a network takes 1 or 3: choose three bands")
        return channels in ({1}, {3})

    def _translate(self, splits: Sequence[Split]) -> None:
        pipelines = [split.pipeline for split in splits]
        may_estimate = no_draws.applies(self._flags, (sample.item.file for p in pipelines for sample in p.samples))
        for p in pipelines:
            p.may_estimate = may_estimate
        reference = min(reversed(pipelines), key=_is_random)  # the test split, unless it is random
        shapes = {sample.image.shape for p in pipelines for sample in p.samples}
        scripted = any(_is_random(p) or p.source.loader is not None for p in pipelines)
        if self._module is not None and not self._resized and (len(shapes) == 1 or scripted):
            self._rehearse(reference)
        found = self._normalisation(pipelines)
        if not (found.stated or found.exact or self.ready):  # the refusal of such floats has a remedy
            return
        steps, distance = inputs.fitting(reference, found.values)
        input = Input(reference.channels, steps, found.values)
        if distance > geometry.SIMILAR:
            self._own_steps = _judge_own_steps(reference, input, distance)
        if inputs.crops_unresized(reference) and not self._resized:
            caution(
                "crop_without_resize",
                "CenterCrop has no Resize before it, but predict and exports first scale a photo of another size to "
                "that of the Dataset's photos, and so keep a larger or smaller part of it",
                "put a Resize first, or give predict the tensors",
            )
        if not found.exact:
            inputs.check_contrast(pipelines, found.values)
        if self.ready and self._normalised and found.values.is_plain:
            caution(
                "normalised_tensors",
                "mean= and std= normalise the Dataset's tensors",
                "do the same in your own evaluation",
            )
        storages = [(split, Storage(split.pipeline, input, trains=True)) for split in splits]
        # Other data keeps the order and the model that earlier releases gave it.
        self._exact = scripted or not found.values.is_like(values.UNIT) or not steps.only_resizes
        self._exact |= self._own_steps is not None
        self._exact |= self.ready is not None and any(s.part.rgb or storage.is_large for s, storage in storages)
        if not (self._exact or self.ready):
            return
        self.input, self._storages, self._stated = input, storages, found.stated
        if len(shapes) > 1 and not self._resized:
            note("one_size", "the images differ in size, but a model has one: all get {}×{} pixels".format(*steps.size))
        self.parts = reading.replaced(self.parts, [self._part(split, storage, input) for split, storage in storages])

    def _rehearse(self, reference: pipeline.Pipeline) -> None:
        """Finds the form in which the module takes the tensors. A script's loop may have reshaped them."""
        item, shape = reference.samples[0], reference.shape
        if item.image.dtype.kind != "f" or self._module is None:
            return
        loader = self.parts[0].source.loader if self.parts[0].source else None
        batch = getattr(loader, "batch_size", None) or self._flags.get("batch")
        errors = []
        for form in dict.fromkeys([tuple(item.item.image.shape), shape, (math.prod(shape),)]):
            try:
                _module.rehearse(self._module, ready := _module.Ready(shape, form), batch)
            except BadInput as error:
                errors.append(error)
            else:
                self.ready = ready
                return
        if loader is not None:  # other data may need the module's own size, or colour
            raise errors[0]

    def _normalisation(self, pipelines: Sequence[pipeline.Pipeline]) -> inputs.Normalisation:
        typed = None
        if _flags.normalisation(self._flags.get("mean"), self._flags.get("std")):
            typed = values.UNIT.normalised(*_flags.moments(self._flags["mean"], self._flags["std"]))
        found = inputs.normalisation(pipelines, typed, thorough=self.ready is not None and not self._normalised)
        if typed and not found.values.is_plain and not found.values.is_like(typed):
            raise bad_input(f"the images are already normalised, with {found.values}: leave out mean= and std=")
        return found

    def _part(self, split: Split, storage: Storage, input: Input) -> Part:
        if split.trains:
            self._steps = split.pipeline.steps(input.values)
            if self._steps and input.geometry.pad:
                self._steps.append(_augment.without_border(input.geometry[:2], self._steps))
        else:
            reading.warn_if_random(split)
        part = reading.stored(split, storage, self._exact)
        draws = self._draws.get(part.split)
        if draws and split.trains:
            part.draws = draws.further(storage)
        elif draws:
            draws.warn_of_one(part.split)
        if self.ready:
            changed = (
                self._sets(r"--set=input") or self._flags.get("fit") or (self._normalised and input.values.is_plain)
            )
            labelled = self._flags.get("positive") is None
            if not draws:  # which Python itself has made
                part.examples = self.expected.watch(part, split.pipeline, input, not changed, labelled)
        return part

    def settings(self) -> list[str]:
        """Returns the job keys, and states what they approximate."""
        if self.input is None:
            return []
        _, steps, final = self.input
        keys = self._augmentation(steps) | {"script_transform": self._own_steps}
        if self._exact:
            keys |= steps.settings()
            keys |= {} if self._resized else {"input.resize": f"{steps.height}x{steps.width}"}
        if side := max(storage.side for _, storage in self._storages):
            keys["data.side"] = side
            note(
                "compressed_photos",
                "the photos are too large to keep as pixels, so they train downscaled and compressed, as a folder's do",
            )
        for split, storage in self._storages:
            if split.part.split in self._draws:
                self._draws[split.part.split].check_clipping(storage.clipping)
        if any(storage.rounded for _, storage in self._storages):
            note(
                "rounded_floats",
                f"the images' floats are rounded to 256 levels, which changes them by up to {final.rounding:.2g}",
            )
        if not self._stated and final not in values.USUAL:
            caution(
                "unknown_normalisation",
                f"no transform shows how the tensors were normalised, so predict and exports assume {final} for photos; "
                "that is wrong unless the images reach from black to white",
                "give mean= and std=",
            )
        elif not self._stated and not final.is_plain:
            note(
                "found_normalisation",
                f"the tensors look normalised with {final}, so predict and exports do that to photos",
            )
        own = not self._normalised and (self.ready is not None or self._takes_bytes or not final.is_plain)
        return _flags.settings(keys) + (final.settings(steps.order) if own else [])

    def _augmentation(self, steps: Geometry) -> dict[str, Any]:
        split, storage = self._storages[0]
        if not split.trains:
            return {}
        has_own = bool(self._steps) or split.pipeline.source.drawn
        if not has_own and (self.ready is None or self._flags.get("effort")):
            return dict(split.pipeline.mixing)
        fitted = not self._resized and steps.scaled == steps.size and storage.sizes == {steps.size} and not storage.side
        return _augment.settings(self._steps, steps.size if fitted else None) | split.pipeline.mixing


def _is_random(p: pipeline.Pipeline) -> bool:
    return bool(p.random) or p.source.drawn


def _has_loader(part: Part) -> bool:
    return part.source is not None and part.source.loader is not None


def _first_integers(part: Part) -> Any:
    """Returns a part's first image if it is an array of integers, and else None."""
    if part.rgb or not (part.source and part.source.positions):
        return None
    image = part.source.traced(part.source.positions[0]).image
    if not _arrays.is_array(image) or (array := _arrays.as_numpy(image)).dtype.kind not in "ui":
        return None
    return None if planes.of(array) is None else array


def _unknown_scale(image: Any) -> BadInput:
    remedy = "move that conversion into the Dataset"
    if image.dtype == "uint8":
        remedy = (
            "give mean=0, std=1 if it divides them by 255, or mean=0, std=1/255 if it only calls .float(), or the "
            f"mean= and std= with which it normalises them after dividing by 255; or {remedy}"
        )
    return bad_input(
        f"the loader gives {image.dtype} values, and Convoy cannot see how your loop scales them: {remedy}"
    )


def _with_floats(part: Part, factor: float) -> Part:
    """Returns a part whose images are floats: its bytes times a factor."""
    if part.source is None:
        return part
    read, read_batch = part.source.read, part.source.read_batch

    def converted(item: Item) -> Item:
        return item._replace(image=item.image * factor if _arrays.is_array(item.image) else item.image)

    source = dataclasses.replace(
        part.source,
        read=lambda position: converted(read(position)),
        read_batch=(lambda positions: list(map(converted, read_batch(positions)))) if read_batch else None,
    )
    return dataclasses.replace(part, source=source)


def _judge_own_steps(reference: pipeline.Pipeline, input: Input, distance: float) -> str | None:
    """Tells the user that the input's steps do not give the split's items.

    Returns the name of the code to blame if it changes the picture, so that the model cannot take image files. Returns
    None if it only resizes or decodes them in another way.
    """
    fixed = reference.calls[: reference.cut]
    changing = [c for c in fixed if values.relation([(planes.of(c.given), planes.of(c.made))]) is None]
    retouching = [c for c in fixed if _retouches(c)]
    changes_picture = bool(retouching) or inputs.differs_beyond_resampling(reference, input)
    if changes_picture:
        changing = retouching or [c for c in changing if not c.is_a("Resize", "CenterCrop", "Grayscale", "Pad")]
    cause = f"the Dataset's transforms ({pipeline.names(changing) or 'its own code'})"
    if inputs.reads_files_otherwise(reference, input):
        cause = "how the Dataset reads a file (its own code, or ignoring the Exif orientation or transparency)"
    if changes_picture:
        caution(
            "unrepeatable_transform",
            f"predict and exports cannot repeat {cause}, so the model refuses image files",
            "give predict the Dataset or its tensors",
        )
        return cause
    caution(
        "inexact_preprocessing",
        f"predict and exports cannot repeat {cause} exactly: a photo's pixels differ by {distance:.2g} of 255 "
        "on average",
        "give predict the Dataset or its tensors",
    )
    return None


def _retouches(call: Call) -> bool:
    """Reports whether a transform keeps an image's shape, and does more than scale it or exchange red and blue."""
    given, made = planes.of(call.given), planes.of(call.made)
    if given is None or made is None or given.shape != made.shape or given.min() == given.max():
        return False
    scalings = (values.relation([(image, made)]) for image in (given, given[::-1]))
    return not any(scaling and scaling.step.min() > 0 for scaling in scalings)
