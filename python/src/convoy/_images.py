"""Gives the program images from memory, as lossless files. The program preprocesses them."""

import contextlib
import io
import os
import re
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Protocol

from . import _arrays, _measured
from ._flags import StrPath
from ._measured import ModelReading
from ._notices import note


class _Pixels(Protocol):
    """A PIL image or a NumPy array."""

    @property
    def __array_interface__(self) -> Any: ...


class _Array(Protocol):
    def __array__(self) -> Any: ...


Image = StrPath | bytes | _Pixels | _Array
Images = Image | Iterable[Image]

_PREFIX = "convoy-python-"


def listed(images: Any, model_input: Callable[[], Sequence[int]], reading: ModelReading) -> Iterable[Image]:
    """Returns the images of a list or a batch, or a single one. The model's input shape settles doubtful arrays."""
    if not _arrays.is_array(images):
        single = isinstance(images, str | os.PathLike | bytes) or is_pil(images)
        return [images] if single or not isinstance(images, Iterable) else images
    array = _arrays.as_numpy(images)
    if _measured.band_axis(array.shape, reading) is not None:
        return [array]
    if _arrays.may_be_flattened(array.shape, model_input):
        doubt = f"if its {len(array)} rows are flattened images, reshape it to N×H×W or N×H×W×C; if not, give [array]"
        raise ValueError(f"the array of shape {array.shape} may be one image or many: {doubt}")
    return list(array) if _arrays.is_batch(array.shape, model_input) else [array]


def paths(images: Iterable[Image], folder: str, reading: ModelReading) -> list[str]:
    """Returns a path for each image. It writes those from memory into a `scratch` folder."""
    encoder = Encoder(reading)
    found = [_path(index, image, folder, encoder) for index, image in enumerate(images)]
    if not found:
        raise ValueError("the list of images is empty")
    return found


def _path(index: int, image: Any, folder: str, encoder: "Encoder") -> str:
    if isinstance(image, str | os.PathLike):
        path = os.fsdecode(image)
        if not path or "\0" in path:
            raise ValueError(f"image {index}: {path!r} is not a path")
        return path
    path = os.path.join(folder, f"image-{index}.png")
    try:
        with open(path, "wb") as file:  # the program tells the format from the content
            file.write(encoder.encode(image))
    except (TypeError, ValueError) as error:
        error.args = (f"image {index}: {error}",)
        raise
    return path


def shorten(text: str) -> str:
    """Removes `scratch` folders from a name or a message."""
    if _PREFIX not in text:
        return text
    return re.sub(re.escape(os.path.join(tempfile.gettempdir(), _PREFIX)) + r"\w+" + re.escape(os.sep), "", text)


@contextlib.contextmanager
def scratch() -> Iterator[str]:
    """A folder that only this user can read."""
    with tempfile.TemporaryDirectory(prefix=_PREFIX, ignore_cleanup_errors=True) as folder:
        yield folder


def is_pil(image: Any) -> bool:
    module = sys.modules.get("PIL.Image")
    return module is not None and isinstance(image, module.Image)


class Encoder:
    """Turns images into the content of files. It notes the first one whose floats lose precision."""

    def __init__(self, reading: ModelReading | None = None) -> None:
        self._reading = reading  # of the model that gets the images
        self._has_rounded = False

    def encode(self, image: Any) -> bytes:
        if isinstance(image, bytes):
            return image
        if is_pil(image):
            return _encode_pil(image)
        if not _arrays.is_array(image):
            raise TypeError(f"want a path, a PIL image, an array or the bytes of a file, not {type(image).__name__}")
        if self._reading and (file := _measured.encode(_arrays.as_numpy(image), self._reading)):
            return file
        pixels, rounded = _arrays.pixels(image)
        if rounded and not self._has_rounded:
            self._has_rounded = True
            note("rounded_floats", "the images' floats are rounded to the 256 levels of a byte")
        return _arrays.png(pixels)


def _encode_pil(image: Any) -> bytes:
    from PIL import ImageOps

    file = io.BytesIO()
    image = ImageOps.exif_transpose(image)  # as the program turns the image's file
    if image.mode in ("I", "F"):
        image.save(file, "TIFF", compression="raw")
        return file.getvalue()
    if image.mode not in ("1", "L", "LA", "P", "RGB", "RGBA", "I;16", "I;16B"):  # which PNG stores
        image = image.convert("RGBA" if image.mode in ("PA", "RGBa") else "RGB")
    image.save(file, "PNG", compress_level=0)
    return file.getvalue()
