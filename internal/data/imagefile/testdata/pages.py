"""Writes TIFF files of many layouts into the working directory, and beside each the bands that tifffile finds.

NAME.want has all bands of the first slice and time point as little-endian float32. A name begins with what
the bands are: channels, slices or unnamed. If the pages cut through the image, it begins with "refused", or
with "rows" if the file does not say so.
"""

import itertools
import json
import struct
from typing import Any

import numpy
import tifffile

random = numpy.random.default_rng(1)
numbers = itertools.count()
STORAGES: list[dict[str, Any]] = [
    {},
    {"bigtiff": True, "byteorder": ">"},
    {"compression": "zlib", "predictor": True, "tile": (16, 16)},
]


def values(axes: str, kind: str = "u2", **sizes: int) -> Any:
    sizes = {"Y": 24, "X": 20, "Z": 2, "T": 5, "C": 6, "S": 3} | sizes
    return random.integers(0, 256, [sizes[axis] for axis in axes]).astype(kind)


def want(name: str, axes: str = "") -> None:
    with tifffile.TiffFile(name) as file:
        axes, read = axes or file.series[0].axes, file.series[0].asarray()
    if name.startswith("channels"):
        read = read[tuple(slice(None) if axis in "CSYX" else 0 for axis in axes)]
        axes = "".join(axis for axis in axes if axis in "CSYX")
        read = read.transpose(
            [axes.index(axis) for axis in "CS" if axis in axes] + sorted(axes.index(axis) for axis in "YX")
        )
    read.astype("<f4").tofile(name + ".want")


def write(bands: str, what: str, array: Any, **options: Any) -> str:
    name = f"{bands}-{what}-{next(numbers)}.tif"
    tifffile.imwrite(name, array, **({"photometric": "minisblack"} | options))
    return name


def orders(*sets: str) -> list[str]:
    return ["".join(order) for axes in sets for order in itertools.permutations(axes)]


for storage, kind in itertools.product(STORAGES, ["u1", "u2"]):
    for axes in orders("CYX", "ZCYX"):
        readable = "Z" not in axes[-2:] and (axes[-2:] in ("YX", "XY") or "Z" not in axes[-3:])
        name = write(
            "channels" if readable else "refused", axes, values(axes, kind), metadata={"axes": axes}, **storage
        )
        want(name)
    for n, axes in itertools.product([2, 3, 5, 13, 40], ["YXC", "YXS", "SYX", "TZYXC"]):
        want(write("channels", axes, values(axes, kind, C=n, S=n), metadata={"axes": axes}, **storage))
    for n in 2, 5, 13:
        for metadata in dict[str, str](), None:
            want(write("rows", "last", values("YXC", kind, C=n), metadata=metadata, **storage))
            want(write("unnamed", "first", values("CYX", kind, C=n), metadata=metadata, **storage))
        for axes, planes in ("YXS", "contig"), ("SYX", "separate"):
            want(write("channels", planes, values(axes, kind, S=n), planarconfig=planes, **storage))
    for order, ome in itertools.product(orders("C", "CZ", "CT", "CZT", "Z", "T", "ZT"), [False, True]):
        bands, axes = "channels" if "C" in order else "slices", order + "YX"
        want(write(bands, axes, values(axes, kind), ome=ome, metadata={"axes": axes}, **storage))
        if "C" in order:
            want(
                write(
                    bands,
                    axes + "S",
                    values(axes + "S", kind),
                    ome=ome,
                    metadata={"axes": axes + "S"},
                    photometric="rgb",
                    **storage,
                )
            )
    want(
        write("channels", "second", values("CZYX", kind), description="a remark", metadata={"axes": "CZYX"}, **storage)
    )

for axes, truncate in itertools.product(["CYX", "ZCYX", "TCYX", "TZCYX", "ZYX", "TYX", "TZYX"], [False, True]):
    want(
        write(
            "channels" if "C" in axes else "slices",
            "imagej",
            values(axes),
            imagej=True,
            truncate=truncate,
            metadata={"axes": axes},
        )
    )
for axes in "YXC", "CYX":
    want(write("channels", "truncated", values(axes, "f4"), truncate=True, metadata={"axes": axes}))


def micro_manager(order: str, indexed: bool) -> None:
    """Writes a further position of an acquisition. With an index, the description for ImageJ omits the order."""
    axes = order[::-1].upper()
    stack = values(axes + "YX")
    xml = '<?xml version="1.0"?><OME xmlns="http://www.openmicroscopy.org/Schemas/OME/2016-06"><BinaryOnly MetadataFile="a.tif" UUID="u"/></OME>'
    imagej = "ImageJ=1.53c\nchannels=6\nslices=2\nframes=5\nhyperstack=true\n" + ("" if indexed else f"order={order}\n")
    summary = json.dumps(
        {"MicroManagerVersion": "2.0", "Channels": 6, "Slices": 2, "Frames": 5, "Positions": 1}
    ).encode()
    file = bytearray(40) + summary + bytes(len(summary) % 2)
    texts = []
    for tag, text in (270, xml), (270, imagej), *[(51123, '{"a": 1}')] * indexed:
        texts.append((tag, 2, len(text) + 1, len(file)))
        file += text.encode() + bytes(2 - len(text) % 2)
    link, index = 4, b""
    for place in numpy.ndindex(stack.shape[:3]):
        pixels, first = stack[place].tobytes(), link == 4
        index += struct.pack("<5I", *(place[axes.index(axis)] for axis in "CZT"), 0, len(file))
        struct.pack_into("<I", file, link, len(file))
        link = len(file) + 2 + 12 * (13 + first * len(texts))
        tags = {
            254: 0,
            256: 20,
            257: 24,
            258: 16,
            259: 1,
            262: 1,
            273: link + 4,
            274: 1,
            277: 1,
            278: 24,
            279: len(pixels),
            284: 1,
            296: 1,
        }
        entries = sorted(
            [(tag, 4, 1, value) for tag, value in tags.items()] + texts * first, key=lambda entry: entry[0]
        )
        file += (
            struct.pack("<H", len(entries))
            + b"".join(struct.pack("<HHII", *entry) for entry in entries)
            + bytes(4)
            + pixels
        )
    file[:4] = b"II*\0"
    if indexed:
        struct.pack_into("<8I", file, 8, 54773648, len(file), 483765892, 0, 99384722, 0, 2355492, len(summary))
        file += struct.pack("<II", 3453623, len(index) // 20) + index
    with open(name := f"channels-micro-manager-{order}-{indexed}.tif", "wb") as out:
        out.write(file + bytes(200))
    want(name)


for order, indexed in itertools.product(orders("czt"), [False, True]):
    micro_manager(order, indexed)
