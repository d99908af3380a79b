"""Lets this package translate the tensors among the data. That needs NumPy, which other data does not."""

import array
import contextlib
import sys
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from .. import _arrays, _flags, _generators
from .._data import forms, layout, loaders, samplers, watch
from .._data.forms import Example, Part
from .._data.labels import plain
from .._errors import Unconfirmed, unsupported
from .._module import Ready, batch_size
from .._notices import note
from .._real_data import RealData

if TYPE_CHECKING:
    from .training import Training

# The size of the batch that confirms a translation, if the program will choose the job's.
_USUAL_BATCH = 32


@contextlib.contextmanager
def watching(data: Any) -> Iterator[None]:
    """The code of the user's data runs only inside this block."""
    with watch.installed(), _generators.preserved(_generators.held_by(data)):
        _generators.seed(0)
        yield


class Reader:
    """Reads data that no job trains on. `card` returns the input steps of the model that it is for."""

    def __init__(self, card: Callable[[], Mapping[str, Any]] | None = None) -> None:
        self._card = card

    def labelled(self, parts: list[Part]) -> list[Part]:
        if "numpy" not in sys.modules:
            return parts
        from . import reading

        return reading.for_model(parts, self._card) if self._card else reading.for_input(parts, None)

    def unlabelled(self, part: Part) -> list[Part]:
        return Reader.labelled(self, [part])

    def falls_back(self, cause: Unconfirmed) -> bool:
        """Reports whether reading the data again would avoid a refusal. Only a job stores draws."""
        return False


def images_of(data: Any, card: Callable[[], Mapping[str, Any]]) -> Generator[Any]:
    """Yields the images of a Dataset or a loader, as they were before a model's input steps."""
    with watching(data):
        for part in Reader(card).unlabelled(forms.unlabelled(data)):
            yield from (example.image for example in part.examples)


def first_item(data: Any) -> Ready | None:
    """Returns the shapes of the first tensor in a Dataset, a loader or a dict of those, whatever else is refused."""
    from . import planes

    if isinstance(data, Mapping | list | tuple):
        return next(filter(None, map(first_item, data.values() if isinstance(data, Mapping) else data[:3])), None)
    if not forms.is_dataset(data):
        return None
    with watching(data):
        item = next(iter(data if (loader := loaders.inner(data)) is None else loader.dataset))
    image = layout.image_in(item)
    return Ready(planes.of(image).shape, tuple(image.shape)) if _arrays.is_array(image) else None


class JobReader(Reader):
    """Reads the data of `train` and `submit`, and finds the job keys that it implies."""

    def __init__(
        self, flags: Mapping[str, Any], on_steps: Callable[[int], None] | None = None, ignored_label: int | None = None
    ) -> None:
        super().__init__()
        self.ready: Ready | None = None
        self._on_steps = on_steps  # gets the training loader's length, before its examples are read
        self._flags = flags
        self._training: Training | None = None
        self._loader: Any = None
        self._classes = array.array("i")  # of the training examples, if their sampler has weights
        self._ignored_label = ignored_label  # which the loss skips, although it is none of the outputs
        self._unconfirmed: list[Unconfirmed] = []
        self.real = RealData()

    def falls_back(self, cause: Unconfirmed) -> bool:
        if cause.data is None or any(cause.data is earlier.data for earlier in self._unconfirmed):
            return False
        self._unconfirmed.append(cause)
        return True

    def labelled(self, parts: list[Part]) -> list[Part]:
        if "numpy" not in sys.modules:
            return parts
        from .training import Training

        self._training = Training(parts, self._flags, self._unconfirmed)
        self.ready, parts = self._training.ready, self._training.parts
        del self._classes[:]
        first = parts[0]
        if len(parts) == 1 and first.source and forms.is_dataset(first.source.data):
            first.trains_all = first.split in (None, "train") and self._flags.get("validation") == "none"
        for part in parts:
            if part.source is None or (loader := part.source.loader) is None:
                continue
            if part.split not in (None, "train"):
                if not samplers.yields_each_once(loader):
                    note(
                        "counted_once",
                        f"each {part.split} example counts once, unlike in its loader, so your own figure will vary",
                    )
                continue
            self._loader = loader
            if self._on_steps:
                self._on_steps(samplers.steps(loader))
            if samplers.has_weights(loader):
                part.examples = self._noting_classes(part.examples)
        size = samplers.batching(self._loader)[0] if self._loader is not None else _USUAL_BATCH
        size = batch_size(self._flags) or size
        self.real = RealData(size, *self._training.real_batch(max(size, 2)), self._training.mixes)
        first.examples = self._noting_labels(first.examples)
        return parts

    def _noting_labels(self, examples: Iterable[Example]) -> Iterator[Example]:
        for example in examples:
            self.real.see(plain(example.label))
            if self._ignored_label is not None and plain(example.label) == self._ignored_label:
                raise unsupported(
                    f"the loss's ignore_index={self._ignored_label}",
                    "some examples have that label, but each of Convoy's labels is an output: "
                    "leave those examples out, as a Subset does",
                )
            yield example

    def unlabelled(self, part: Part) -> list[Part]:
        if self._training is None:
            return super().unlabelled(part)
        from . import reading

        return reading.for_input([part], self._training.input)

    def _noting_classes(self, examples: Iterable[Example]) -> Iterator[Example]:
        for example in examples:
            match plain(example.label):
                case (int(k) | float(k)) | [int(k) | float(k)] if 0 <= k < 1 << 16 and k == int(k):
                    self._classes.append(int(k))
                case _:
                    self._classes.append(-1)
            yield example

    def complete(self, flags: Mapping[str, Any], scratch: str) -> dict[str, Any]:
        """Adds what the data has said to the flags, once it has been read. Keywords take precedence."""
        if self._training is None:
            return dict(flags)
        keys = samplers.settings(self._loader, self._classes) if self._loader is not None else {}
        typed = [setting.partition("=")[0] for setting in _flags.settings(flags.get("set") or [])]
        if flags.get("sampling") is not None or "sampling" in typed:
            keys = {name: keys[name] for name in keys.keys() - {"sampling", "class_shares", "epoch_examples"}}
        settings = sorted(_flags.settings(keys)) + self._training.settings()
        open_keys = [s for s in settings if flags.get(s.partition("=")[0].removeprefix("input.")) in (None, 0)]
        return _flags.with_settings(flags, open_keys) | {"expect": self._training.expected.write(scratch)}
