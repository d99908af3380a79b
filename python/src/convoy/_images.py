"""Gives the program images from memory, as lossless files. It changes no pixel: the program preprocesses."""

import contextlib
import os
import re
import struct
import sys
import tempfile
import zlib
from collections.abc import Iterable, Iterator
from typing import Any, Protocol

from ._flags import StrPath


class _Pixels(Protocol):
    """A PIL image or a NumPy array."""

    @property
    def __array_interface__(self) -> Any: ...


class _Array(Protocol):
    def __array__(self) -> Any: ...


Image = StrPath | bytes | _Pixels | _Array
Images = Image | Iterable[Image]

_PREFIX = "convoy-python-"


def paths(images: Images, folder: str) -> list[str]:
    """Returns a path for each image. It writes those from memory into a `scratch` folder."""
    found = [_path(index, image, folder) for index, image in enumerate(_listed(images))]
    if not found:
        raise ValueError("the list of images is empty")
    return found


def _path(index: int, image: Any, folder: str) -> str:
    if isinstance(image, str | os.PathLike):
        path = os.fsdecode(image)
        if not path or "\0" in path:
            raise ValueError(f"image {index}: {path!r} is not a path")
        return path
    path = os.path.join(folder, f"image-{index}.png")
    try:
        _write(image, path)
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


def _is_pil(image: Any) -> bool:
    module = sys.modules.get("PIL.Image")
    return module is not None and isinstance(image, module.Image)


def _is_array(image: Any) -> bool:
    """An array or a column of texts or objects is a list of images instead."""
    return hasattr(image, "__array__") and getattr(getattr(image, "dtype", None), "kind", "u") not in "OUT"


def _listed(images: Any) -> Iterable[Any]:
    single = isinstance(images, str | os.PathLike | bytes) or _is_pil(images) or _is_array(images)
    return [images] if single or not isinstance(images, Iterable) else images


def _write(image: Any, path: str) -> None:
    if _is_pil(image):
        _write_pil(image, path)
    elif isinstance(image, bytes) or _is_array(image):
        with open(path, "wb") as file:  # the program tells the format from the content
            file.write(image if isinstance(image, bytes) else _png(image))
    else:
        raise TypeError(f"want a path, a PIL image, an array or the bytes of a file, not {type(image).__name__}")


def _write_pil(image: Any, path: str) -> None:
    from PIL import ImageOps

    image = ImageOps.exif_transpose(image)  # as the program turns the image's file
    if image.mode in ("I", "F"):
        image.save(path, "TIFF", compression="raw")
        return
    if image.mode not in ("1", "L", "LA", "P", "RGB", "RGBA", "I;16", "I;16B"):  # which PNG stores
        image = image.convert("RGBA" if image.mode in ("PA", "RGBa") else "RGB")
    image.save(path, "PNG", compress_level=0)


def _png(image: Any) -> bytes:
    """Encodes an array, which must not need Pillow."""
    import numpy

    pixels = numpy.asarray(image)
    if pixels.dtype.kind != "u" or pixels.itemsize > 2:
        raise TypeError(
            f"want an array of uint16 or uint8, not {pixels.dtype}: scale a photo to 0..255, without normalising, "
            "and convert it with astype('uint8'); give measured values as Image.fromarray(array), or as a TIFF file"
        )
    colour_types: dict[tuple[int, ...], int] = {(): 0, (3,): 2, (4,): 6}
    if pixels.ndim < 2 or pixels.shape[2:] not in colour_types or pixels.size == 0:
        raise ValueError(
            f"want an array of H×W, H×W×3 (RGB) or H×W×4 (RGBA), not of shape {pixels.shape}: "
            "give a batch as list(batch), move channels last with transpose(1, 2, 0), or drop one with squeeze()"
        )

    def chunk(kind: bytes, content: bytes) -> bytes:
        return struct.pack(">I", len(content)) + kind + content + struct.pack(">I", zlib.crc32(kind + content))

    pixels, colours = pixels.astype(pixels.dtype.newbyteorder(">")), colour_types[pixels.shape[2:]]
    header = struct.pack(">IIBBBBB", pixels.shape[1], pixels.shape[0], 8 * pixels.itemsize, colours, 0, 0, 0)
    rows = zlib.compress(b"".join(b"\0" + row.tobytes() for row in pixels), 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", header) + chunk(b"IDAT", rows) + chunk(b"IEND", b"")
