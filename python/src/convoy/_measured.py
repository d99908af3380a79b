"""Passes measured values and many bands to a model that has an intensity window or chosen bands."""

import struct
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from . import _arrays


class Reading(NamedTuple):
    """How a model reads its images: the value that becomes white in each window, and the chosen bands."""

    whites: list[float]
    bands: list[int]

    @staticmethod
    def parse(intensity: str, bands: str) -> "Reading":
        """Takes the texts of the two flags. The program reports those that are malformed."""
        try:
            whites = [float(part.partition(":")[2]) for part in intensity.split(",") if ":" in part]
            return Reading(whites, [int(band) for band in bands.split(",") if band])
        except ValueError:
            return Reading([], [])


# It is called only if an array is not an ordinary image, because that starts a process.
ModelReading = Callable[[], Reading]

_MOST_BANDS_OF_A_BATCH = 16  # a batch of grey images is wider than this


def band_axis(shape: Sequence[int], model: ModelReading) -> int | None:
    """Returns the axis of the bands, if an array is one image whose bands are neither grey, RGB nor RGBA."""
    if len(shape) != 3 or 0 in shape or shape[2] in (1, 3, 4):
        return None
    whites, bands = model()
    if max(bands, default=0) > 1 or len(whites) > 1:  # no grey image suits the model
        return 0 if shape[0] < shape[2] else 2
    return 2 if shape[2] <= (_MOST_BANDS_OF_A_BATCH if bands else 2) and (whites or bands) else None


def encode(values: Any, model: ModelReading) -> bytes | None:
    """Returns a TIFF file, or None if the array is an ordinary image."""
    axis = band_axis(values.shape, model)
    measured = _is_measured(values, model)
    if axis is None and not measured:
        return None
    if axis is None:
        values = _arrays.channels_last(values)
    elif axis == 0:
        values = values.transpose(1, 2, 0)
    return _tiff(values.astype("float32") if measured else _arrays.unsigned(values)[0])


def _is_measured(values: Any, model: ModelReading) -> bool:
    """Reports whether the window is for these numbers. They may also be the pixels of an 8-bit image."""
    kind, size = values.dtype.kind, values.itemsize
    if kind not in "fiu" or (kind == "u" and size <= 2) or not values.size or not (whites := model().whites):
        return False
    if kind == "f":
        return min(whites) <= 8 or not 0 <= values.min() <= values.max() <= 1
    return size < 8 or not 0 <= values.min() <= values.max() <= 255


def _tiff(image: Any) -> bytes:
    """Encodes H×W×C of uint8, uint16 or float32 as one strip."""
    height, width, bands = image.shape
    strip: bytes = image.astype(image.dtype.newbyteorder("<"), order="C").tobytes()
    tags = {
        256: width,
        257: height,
        258: 8 * image.itemsize,
        262: 2 if bands == 3 else 1,  # RGB, or black is zero
        273: 8,  # the strip's offset
        277: bands,
        279: len(strip),
        339: 3 if image.dtype.kind == "f" else 1,
    }
    entries = b"".join(struct.pack("<HHII", tag, 4, 1, value) for tag, value in tags.items())
    return b"II*\0" + struct.pack("<I", 8 + len(strip)) + strip + struct.pack("<H", len(tags)) + entries + bytes(4)
