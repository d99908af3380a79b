"""Converts a data set to a form that Convoy reads.

Reads all MATLAB, HDF5, PyTorch, pickle, STL-10, TFRecord and LMDB files in SOURCE
and its folders. Arrays become OUT/set.npz, and image files OUT/SPLIT/CLASS/FILE.
The names of arrays, files and folders tell the splits apart. What is left out is
listed. OUT appears only once it is complete.
"""

from __future__ import annotations

import argparse
import gzip
import importlib
import io
import math
import os
import pickle
import re
import sys
import tempfile
import zipfile
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

SPLITS = {"train": "train|training|trn", "val": "val|valid|validation|dev", "test": "test|testing|tst|eval"}
LABELS = {"y", "label", "labels", "target", "targets", "class", "gnd"}
SIGNATURES = {b"\x89PNG": "png", b"\xff\xd8\xff": "jpg", b"GIF8": "gif", b"BM": "bmp", b"RIFF": "webp", b"II*\0": "tif", b"MM\0*": "tif"}

Named = Iterator[tuple[str, Any]]  # arrays with their names
Examples = Iterator[tuple[bytes, Any]]  # image files with a number or a text as label


class Refusal(Exception):
    """An error that ends with what to do."""


def need(module: str, package: str) -> Any:
    try:
        return importlib.import_module(module)
    except ImportError as e:
        raise Refusal(f"{e}: install it with `{sys.executable} -m pip install {package}`") from e


def say(text: str) -> None:
    print("".join(c if c.isprintable() else ascii(c)[1:-1] for c in text), file=sys.stderr)


@contextmanager
def reading(path: Path) -> Iterator[None]:
    try:
        yield
    except Refusal as e:
        raise Refusal(f"{path}: {e}") from e
    except Exception as e:  # each library has its own
        raise Refusal(f"{path}: {str(e) or type(e).__name__}: fetch it again, or move it away") from e


def words(name: str) -> list[str]:
    """Splits a name such as x_train, trainX or ytest."""
    name = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name).lower()
    name = re.sub(r"(?<![a-z])([xy]?)(train|test|val|valid)([xy]?|set)(?![a-z])", r"\1 \2 \3", name)
    return re.findall(r"[a-z]+", name)


def split_of(name: str) -> str:
    """Returns the split of the last part of a path that names exactly one, or ""."""
    for part in reversed(name.split("/")):
        found = [split for split, pattern in SPLITS.items() if set(pattern.split("|")) & set(words(part))]
        if len(found) == 1:
            return found[0]
    return ""


def place(name: str, named: set[str]) -> str:
    """Returns the split for data of this name, or "" if it is left out. named has all splits."""
    split = split_of(name) or ("" if "train" in named else "train")
    if not split:
        say(f"left out {name}: its name has none of train, val and test")
    return split


def one(keys: list[str], what: str, where: str) -> str:
    if len(keys) > 1:
        raise Refusal(f"{where} has {len(keys)} candidates for the {what} ({', '.join(keys[:8])}): choose one with --{what} NAME")
    return keys[0] if keys else ""


def flatten(name: str, value: Any) -> Named:
    """Finds the arrays in dictionaries, groups and tuples."""
    if hasattr(value, "keys"):
        for key in value.keys():
            yield from flatten(f"{name}/{key.decode() if isinstance(key, bytes) else key}", value[key])
    elif isinstance(value, (tuple, list)) and len(value) in (2, 3) and all(isinstance(v, (tuple, list)) and len(v) == 2 for v in value):
        for split, pair in zip(["train", "val", "test"] if len(value) == 3 else ["train", "test"], value):
            yield from flatten(f"{name}/{split}", pair)
    elif isinstance(value, (tuple, list)) and len({str(getattr(v, "shape", type(v))) for v in value}) > 1 and len(value) <= 8:
        yield from flatten(name, dict(enumerate(value)))
    elif hasattr(value, "detach"):
        yield name, value.detach().numpy()
    else:
        yield name, value if hasattr(value, "shape") else need("numpy", "numpy").asarray(value)


def read_hdf5(path: Path) -> Named:
    return flatten("", need("h5py", "h5py").File(path, "r"))


def read_matlab(path: Path) -> Named:
    with path.open("rb") as file:
        if file.read(10) == b"MATLAB 7.3":  # HDF5, with the axes reversed
            return ((name, a[()].T) for name, a in read_hdf5(path) if "#" not in name)
    found = need("scipy.io", "scipy").loadmat(path, simplify_cells=True)
    if path.name.lower().endswith("_32x32.mat"):  # SVHN calls the digit 0 class 10
        found["y"] = found["y"] % 10
    return flatten("", {key: value for key, value in found.items() if not key.startswith("__")})


def read_torch(path: Path) -> Named:
    return flatten("", need("torch", "torch").load(path, map_location="cpu", weights_only=True))


class ArrayUnpickler(pickle.Unpickler):
    """Calls only the functions that arrays need, since a pickle can name any."""

    def find_class(self, module: str, name: str) -> Any:
        numpy = re.fullmatch(r"numpy(\._?core\.(multiarray|numeric))?", module) and name in ("ndarray", "dtype", "scalar", "_reconstruct", "_frombuffer")
        if not numpy and (module, name) not in (("_codecs", "encode"), ("collections", "OrderedDict")):
            raise Refusal(f"the pickle wants to call {module}.{name}: if you trust it, load it and save its arrays with numpy.savez")
        return super().find_class(module, name)


def is_gzip(path: Path) -> bool:
    with path.open("rb") as file:
        return file.read(3) == b"\x1f\x8b\x08"


def read_pickle(path: Path) -> Named:
    with gzip.open(path) if is_gzip(path) else path.open("rb") as file:
        return flatten("", ArrayUnpickler(file, encoding="latin1").load())


def read_stl10(path: Path) -> Named:
    values = need("numpy", "numpy").memmap(path, "u1", "r")
    yield ("/y", values - 1) if path.stem[-1] in "yY" else ("/x", values.reshape(-1, 3, 96, 96).transpose(0, 1, 3, 2))


class Array(NamedTuple):
    file: str
    name: str  # begins with the file's
    values: Any

    def rank(self) -> int:
        return sum(side > 1 for side in self.values.shape)

    def key(self) -> str:
        return self.name.rsplit("/", 1)[-1]


def choose(arrays: list[Array], args: argparse.Namespace) -> tuple[list[Array], list[Array]]:
    """Returns the images and the labels among the arrays of one file and split: none or one each."""
    labels = [a for a in arrays if a.key() == args.labels]
    labels = labels or [a for a in arrays if a.rank() in (1, 2) and LABELS & set(words(a.key() if len(arrays) > 1 else Path(a.file).name + a.key()))]
    others = [a for a in arrays if a.name not in [b.name for b in labels] and a.values.dtype.kind in "buif" and a.rank() >= 2]
    images = [a for a in others if a.key() == args.images] or [a for a in others if a.rank() >= 3] or others
    labels = labels or [a for a in arrays if a.rank() == 1 and (not images or math.prod(a.values.shape) in images[0].values.shape)]
    for what, found in ("images", images), ("labels", labels):
        one([a.key() for a in found], what, arrays[0].file)
    return images, labels


def paired(images: Array, labels: Array) -> tuple[Any, Any]:
    """Returns images and labels, both with the examples on their first axis."""
    np = need("numpy", "numpy")
    x, y = images.values, np.asarray(labels.values).squeeze()
    if y.ndim == 2 and len(y) not in (x.shape[0], x.shape[-1]):
        y = y.T
    if y.dtype.kind in "OS":
        y = np.array([v.decode() if isinstance(v, bytes) else v for v in y])
    if x.shape[0] == len(y) and not (x.shape[-1] == len(y) > 3 and images.file.lower().endswith(".mat")):
        return x, y
    if x.shape[-1] == len(y):  # as MATLAB has them
        return np.moveaxis(x, -1, 0), y
    raise Refusal(f"{images.name} is {x.shape} and {labels.name} is {y.shape}: want a label for each image; choose them with --images and --labels")


def write_images(archive: zipfile.ZipFile, split: str, parts: list[Any]) -> None:
    """Joins arrays piece by piece, since they may not fit into memory."""
    np = need("numpy", "numpy")
    if len({(x.shape[1:], x.dtype) for x in parts}) > 1:
        raise Refusal(f"the images of {split} differ in shape or type: keep the files of one set in the folder")
    kind = np.dtype("f4") if parts[0].dtype == "f2" else parts[0].dtype
    shape = (sum(len(x) for x in parts), *parts[0].shape[1:])
    step = max(1, (1 << 24) // math.prod(shape[1:]))
    with archive.open(f"x_{split}.npy", "w", force_zip64=True) as file:
        np.lib.format.write_array_header_1_0(file, {"descr": kind.str, "fortran_order": False, "shape": shape})
        for x in parts:
            for first in range(0, len(x), step):
                file.write(np.asarray(x[first : first + step], kind).tobytes())


def convert_arrays(files: dict[str, Path], out: Path, args: argparse.Namespace) -> Counter[str]:
    np = need("numpy", "numpy")
    arrays: list[Array] = []
    for name, path in files.items():
        with reading(path):
            arrays += [Array(name, name + key, values) for key, values in reader(path, ARRAYS)(path)]
    named = {split_of(a.name) for a in arrays}
    groups: dict[str, dict[str, list[Array]]] = {}
    for a in arrays:
        if split := place(a.name, named):
            groups.setdefault(split, {}).setdefault(a.file, []).append(a)
    pairs: dict[str, list[tuple[Any, Any]]] = {}
    for split, by_file in groups.items():
        chosen = [choose(group, args) for group in by_file.values()]
        images, labels = [a for x, _ in chosen for a in x], [a for _, y in chosen for a in y]
        if labels and images and len(labels) != len(images):
            raise Refusal(f"images and labels of {split} do not pair up: {', '.join(a.name for a in images + labels)}: move away the files of other sets")
        used = [a.name for pair in zip(images, labels) for a in pair]
        for a in (a for group in by_file.values() for a in group if a.name not in used):
            say(f"left out {a.name} {tuple(a.values.shape)}: it is not one of a pair of images and labels")
        if used:
            pairs[split] = [paired(x, y) for x, y in zip(images, labels)]
    answers = {split: np.concatenate([y for _, y in parts]) for split, parts in pairs.items()}
    if any(y.dtype.kind == "U" for y in answers.values()):
        classes = np.unique(np.concatenate(list(answers.values())))
        answers = {split: np.searchsorted(classes, y) for split, y in answers.items()}
        say("the classes are numbered from 0: " + ", ".join(classes))
    with zipfile.ZipFile(out / "set.npz", "w") as archive:
        for split, parts in pairs.items():
            write_images(archive, split, [x for x, _ in parts])
            with archive.open(f"y_{split}.npy", "w", force_zip64=True) as file:
                np.lib.format.write_array(file, answers[split])
    return Counter({split: len(y) for split, y in answers.items()})


def ending_of(image: Any) -> str:
    return next((end for start, end in SIGNATURES.items() if isinstance(image, bytes) and image.startswith(start)), "")


def read_tfrecord(path: Path, args: argparse.Namespace) -> Examples:
    load = need("tfrecord.reader", "tfrecord").tfrecord_loader
    unused: set[str] = set()
    for record in load(str(path), None, compression_type="gzip" if is_gzip(path) else None):
        images = [k for k in record if k == args.images] or [k for k, v in record.items() if ending_of(v)]
        if not images:
            raise Refusal(f"a record has {', '.join(sorted(record))} and no image file: save its pixels and labels with numpy.savez")
        labels = [k for k in record if k == args.labels] or [k for k in record if k.rsplit("/", 1)[-1] in LABELS]
        image, key = one(images, "images", "a record"), one(labels, "labels", "a record")
        unused |= set(record) - {image, key}
        label = record.get(key)
        if hasattr(label, "shape"):
            if label.size != 1 or label.dtype.kind != "i":
                raise Refusal(f"{key} is {label}: want one whole number or text; choose another with --labels NAME")
            label = int(label[0])
        yield record[image], label
    if unused:
        say(f"left out {', '.join(sorted(unused))} of {path.name}")


def varint(stream: io.BytesIO) -> int:
    value = shift = 0
    while (byte := stream.read(1)[0]) >= 0x80:
        value, shift = value | (byte & 0x7F) << shift, shift + 7
    return value | byte << shift


def datum(value: bytes) -> tuple[bytes, int]:
    """Reads Caffe's protocol buffer: channels, height, width, data, label, float data, encoded."""
    fields: dict[int, Any] = {}
    stream = io.BytesIO(value)
    while stream.tell() < len(value):
        if (tag := stream.read(1)[0]) not in (0x08, 0x10, 0x18, 0x22, 0x28, 0x38):
            raise Refusal("a value is neither an image file nor Caffe's Datum of bytes: save pixels and labels with numpy.savez")
        number = varint(stream)
        fields[tag >> 3] = stream.read(number) if tag == 0x22 else number
    label = fields.get(5, -1) if fields.get(5, 0) < 1 << 63 else -1
    if fields.get(7):
        return fields[4], label
    pixels = need("numpy", "numpy").frombuffer(fields[4], "u1").reshape(fields[1], fields[2], fields[3])
    png = io.BytesIO()
    need("PIL.Image", "pillow").fromarray(pixels[0] if fields[1] == 1 else pixels[[2, 1, 0]].transpose(1, 2, 0)).save(png, "PNG")  # from BGR
    return png.getvalue(), label


def read_lmdb(path: Path, _: argparse.Namespace) -> Examples:
    """Reads Caffe's values, image-N with label-N, or images whose key or database names the class."""
    own = "_".join(w for w in re.split(r"[_.-]", path.resolve().parent.name) if w != "lmdb" and not split_of(w))
    with need("lmdb", "lmdb").open(str(path.parent), readonly=True, lock=False) as database, database.begin() as view:
        for key, value in view.cursor():
            if key.startswith(b"label-") or key in (b"num-samples", b"__len__", b"__keys__"):
                continue
            if not ending_of(value):
                yield datum(value)
            elif key.startswith(b"image-"):
                yield value, view.get(b"label-" + key[6:])
            else:
                yield value, key.split(b"/")[-2] if b"/" in key else own.encode()


def convert_examples(files: dict[str, Path], out: Path, args: argparse.Namespace) -> Counter[str]:
    counts: Counter[str] = Counter()
    named = {split_of(name) for name in files}
    folders: dict[tuple[str, Any], Path] = {}
    for name, path in files.items():
        if not (split := place(name, named)):
            continue
        without = 0
        with reading(path):
            for image, label in reader(path, EXAMPLES)(path, args):
                if not label and label != 0 or isinstance(label, int) and label < 0:
                    without += 1
                    continue
                if not ending_of(image):
                    raise Refusal("an image is not an image file: save pixels and labels with numpy.savez")
                if (split, label) not in folders:
                    folders[split, label] = out / split / f".{len(folders)}"
                    folders[split, label].mkdir(parents=True)
                (folders[split, label] / f"{counts[split]:09}.{ending_of(image)}").write_bytes(image)
                counts[split] += 1
        if without:
            say(f"left out {without} images of {name}: they have no label")
    # Classes are sorted by name, so numbers get one width.
    width = max((len(str(label)) for _, label in folders if isinstance(label, int)), default=0)
    for (_, label), folder in folders.items():
        text = f"{label:0{width}}" if isinstance(label, int) else label.decode(errors="replace")
        to = folder.with_name(re.sub(r'^\.|[\\/:*?"<>|\x00-\x1f]', "_", text))
        if to.exists():
            raise Refusal(f"two classes would get the folder {to.name}: choose other labels with --labels NAME")
        folder.rename(to)
    return counts


ARRAYS: dict[str, Callable[..., Named]] = {
    r"\.mat$": read_matlab,
    r"\.(h5|hdf5)$": read_hdf5,
    r"\.(pt|pth)$": read_torch,
    r"\.(pkl|pickle)(\.gz)?$": read_pickle,
    r"^(train|test|unlabeled)_[xy]\.bin$": read_stl10,
}
EXAMPLES: dict[str, Callable[..., Examples]] = {r"\.tfrec(ords?)?(-\d+-of-\d+)?(\.gz)?$": read_tfrecord, r"^data\.mdb$": read_lmdb}


def reader(path: Path, readers: dict[str, Any]) -> Any:
    return next((read for pattern, read in readers.items() if re.search(pattern, path.name.lower())), None)


def find(source: Path) -> dict[str, Path]:
    """Returns the files by their names below source. A file of one split brings those of the others."""
    readers = {**ARRAYS, **EXAMPLES}
    if source.is_file():
        beside = [p for p in source.parent.iterdir() if split_of(source.name) and split_of(p.name) and reader(p, readers) is reader(source, readers)]
        paths, source = beside or [source], source.parent
    else:
        paths, seen = [], set()
        for folder, inner, names in os.walk(source, onerror=lambda e: sys.exit(f"error: {e}"), followlinks=True):
            seen.add(Path(folder).resolve())
            inner[:] = [n for n in inner if not n.startswith((".", "__MACOSX")) and Path(folder, n).resolve() not in seen]
            paths += [Path(folder, n) for n in names]
    return {p.relative_to(source).as_posix(): p for p in sorted(paths) if reader(p, readers) and not p.name.startswith(".")}


def convert(args: argparse.Namespace) -> Counter[str]:
    if args.out.exists():
        raise Refusal(f"{args.out} exists: name a new folder")
    files = find(args.source)
    kinds = {convert_arrays if reader(path, ARRAYS) else convert_examples for path in files.values()}
    if len(kinds) != 1:
        raise Refusal(f"{args.source} holds {'both arrays and records' if kinds else 'no files to convert'}: name the folder of one data set")
    args.out.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".converting-", dir=args.out.parent) as temporary:
        stage = Path(temporary, "set")
        stage.mkdir()
        counts = kinds.pop()(files, stage, args)
        if not counts["train"]:
            raise Refusal(f"{args.source} holds no training images with labels: put train into their file's name, or choose them with --images and --labels")
        stage.rename(args.out)
    return counts


def main() -> None:
    parser = argparse.ArgumentParser(prog="coordinator data converter | python3 -", description=__doc__)
    parser.add_argument("source", type=Path, metavar="SOURCE", help="a folder, or a file")
    parser.add_argument("out", type=Path, metavar="OUT", help="a new folder")
    parser.add_argument("--images", metavar="NAME", help="the array or feature with the images, if several may be")
    parser.add_argument("--labels", metavar="NAME", help="the array or feature with the labels, if several may be")
    args = parser.parse_args()
    try:
        counts = convert(args)
    except (Refusal, OSError) as e:
        say(f"error: {e}")
        sys.exit(1)
    say(f"wrote {args.out}: " + ", ".join(f"{counts[split]} {split}" for split in SPLITS if counts[split]) + " examples")


if __name__ == "__main__":
    main()
