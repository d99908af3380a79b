"""Writes an image file of each variant into the working directory, and beside each the values that its library reads.

NAME.want has the chosen bands as little-endian float32. A name with "bands" has the bands 5, 1 and 3 chosen.
"""

import itertools
from typing import Any

import imagecodecs
import numpy
import tifffile
from PIL import Image

random = numpy.random.default_rng(1)


def values(kind: str, bands: int, bits: int = 0) -> Any:
    shape = (37, 45, bands)
    if kind[0] == "f":
        return (random.normal(0, 300, shape)).astype(kind)
    limits = numpy.iinfo(kind)
    return random.integers(limits.min, (1 << bits) - 1 if bits else limits.max, shape, kind, endpoint=True)


def want(name: str, read: Any) -> None:
    read = numpy.atleast_3d(read)
    chosen = read[..., [4, 0, 2]] if "bands" in name else read[..., :3]
    chosen.transpose(2, 0, 1).astype("<f4").tofile(name + ".want")


def tiff(name: str, image: Any, planes: bool = False, **options: Any) -> None:
    bands = image.shape[2]
    name += ("-bands" if bands > 4 else f"-{bands}") + ("-planes" if planes else "") + ".tif"
    stored = image[..., 0] if bands == 1 else image.transpose(2, 0, 1) if planes else image
    layout: Any = "separate" if planes else "contig"
    tifffile.imwrite(name, stored, photometric="rgb" if bands == 3 else "minisblack", planarconfig=layout, **options)
    read = tifffile.imread(name)
    want(name, read.transpose(1, 2, 0) if planes else read)


for kind, order, (bands, planes), packing, tiled in itertools.product(
    ["u1", "u2", "u4", "i1", "i2", "i4", "f2", "f4", "f8"],
    "<>",
    [(1, False), (3, False), (3, True), (13, False), (13, True)],
    ["none", "packbits", "lzw", "zlib", "lzw+", "zlib+"],  # + is a predictor
    [False, True],
):
    tiff(
        f"{kind}-{'big' if order == '>' else 'little'}-{packing}-{'tiles' if tiled else 'strips'}",
        values(kind, bands),
        planes,
        byteorder=order,
        compression=packing.rstrip("+"),
        predictor="+" in packing,
        tile=(16, 32) if tiled else None,
        rowsperstrip=8,
    )
for order, tiled in itertools.product("<>", [False, True]):
    name = f"bigtiff-{'big' if order == '>' else 'little'}-{'tiles' if tiled else 'strips'}"
    tiff(name, values("u2", 3), bigtiff=True, byteorder=order, tile=(16, 32) if tiled else None, rowsperstrip=8)
for bits, bands in itertools.product([10, 12, 14], [1, 3]):
    tiff(f"packed{bits}", values("u2", bands, bits), bitspersample=bits)

for kind, ending, packing in [
    ("u2", "png", ""),
    ("u2", "pgm", ""),
    *itertools.product(["u2", ">u2", "i4", "f4"], ["tif"], ["raw", "tiff_lzw", "tiff_adobe_deflate", "packbits"]),
]:
    name = f"pillow-{kind.replace('>', 'big-')}-{packing}.{ending}"
    Image.fromarray(values(kind.lstrip(">"), 1)[..., 0].astype(kind)).save(name, compression=packing)
    want(name, Image.open(name))
for bands in 3, 4:  # Pillow reads only 8 bits of these
    with open(name := f"libpng-{bands}.png", "wb") as file:
        file.write(content := imagecodecs.png_encode(values("u2", bands)))
    want(name, imagecodecs.png_decode(content))
