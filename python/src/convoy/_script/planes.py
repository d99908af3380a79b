"""Brings the images that pass through a script into one form: a NumPy array of C×H×W."""

import math
from typing import Any

import numpy as np

from .. import _arrays, _images

Planes = Any
Shape = tuple[int, int, int]


def of(image: Any, flattened: Shape | None = None) -> Planes:
    """Returns None for what is no image. A row has the shape `flattened` if that fits, or else is a square."""
    if _images.is_pil(image):
        values = np.asarray(image if image.mode[0] in "IF" or image.mode in ("L", "RGB") else image.convert("RGB"))
        return values[None] if values.ndim == 2 else values.transpose(2, 0, 1)
    if not _arrays.is_array(image) or not (values := _arrays.as_numpy(image)).size:
        return None
    if values.ndim == 1:
        squares = [(c, math.isqrt(values.size // c), math.isqrt(values.size // c)) for c in (1, 3)]
        return next((values.reshape(s) for s in (flattened, *squares) if s and math.prod(s) == values.size), None)
    if values.ndim == 2:
        return values[None]
    if values.ndim == 4 and len(values) == 1:  # a collate_fn sees a batch
        values = values[0]
    if values.ndim != 3:
        return None
    first, _, last = values.shape
    return values.transpose(2, 0, 1) if last < first or (last == first and isinstance(image, np.ndarray)) else values


def size_of(image: Any) -> tuple[int, ...]:
    """Returns the height and width without copying pixels. It is empty for what is no image."""
    if _images.is_pil(image):
        return image.height, image.width
    return () if (found := of(image)) is None else tuple(found.shape[1:])


def in_channels(image: Planes, channels: int) -> Planes:
    """Repeats grey, or makes colours grey as Pillow and torchvision do. It drops transparency."""
    if len(image) == channels:
        return image
    if len(image) < 3:
        return image[:1].repeat(channels, 0)
    if channels == 3:
        return image[:3]
    if image.dtype == np.uint8:
        return ((np.tensordot([[19595, 38470, 7471]], image[:3], 1) + 32768) >> 16).astype(np.uint8)
    return np.tensordot([[0.2989, 0.587, 0.114]], image[:3], 1)


def as_bytes(image: Any, channels: int) -> Planes | None:
    """Returns the pixels of an 8-bit image, also if ToTensor has scaled them, and None for anything else."""
    found = of(image)
    if found is not None and found.dtype.kind == "f" and 0 <= found.min() <= found.max() <= 1:
        found = (found * 255).round().astype(np.uint8)
    return in_channels(found, channels) if found is not None and found.dtype == np.uint8 else None


def decoded(file: str, channels: int) -> Planes | None:
    """Returns the pixels that the program would read from a file, or None if Pillow cannot tell."""
    try:
        from PIL import Image, ImageOps

        with Image.open(file) as image:
            upright = ImageOps.exif_transpose(image)
            if _is_transparent(upright):
                upright = Image.alpha_composite(Image.new("RGBA", upright.size, "white"), upright.convert("RGBA"))
            return as_bytes(upright, channels)
    except ImportError, OSError:
        return None


def is_turned_or_transparent(file: str) -> bool:
    """Reports whether the program turns a file upright, or puts it on a background."""
    try:
        from PIL import ExifTags, Image

        with Image.open(file) as image:
            return _is_transparent(image) or image.getexif().get(ExifTags.Base.Orientation, 1) != 1
    except ImportError, OSError:
        return False


def _is_transparent(image: Any) -> bool:
    return image.mode in ("LA", "PA", "RGBA") or (image.mode in ("L", "P", "RGB") and "transparency" in image.info)


def is_plain_file(file: str, size: tuple[int, ...]) -> bool:
    """Reports whether a file has this size, and no orientation or transparency, which only the program would obey."""
    try:
        from PIL import Image

        with Image.open(file) as image:
            opaque = image.mode in ("L", "RGB") and not _is_transparent(image)
            return opaque and size_of(image) == size and image.getexif().get(0x112, 1) == 1
    except ImportError, OSError:
        return False


def distance(a: Planes, b: Planes) -> float:
    """Returns the mean difference of two images' pixels."""
    return float(abs(a.astype(np.int16) - b).mean()) if a.shape == b.shape else math.inf


def coarse_distance(a: Planes, b: Planes) -> float:
    """Returns the mean difference of two images after each is averaged down to at most 4×4 cells."""
    if a.shape != b.shape:
        return math.inf
    strips = np.array_split(a.astype(np.float32) - b, min(4, a.shape[1]), axis=1)
    cells = (cell for strip in strips for cell in np.array_split(strip, min(4, a.shape[2]), axis=2))
    return float(np.mean([abs(cell.mean((1, 2))) for cell in cells]))
