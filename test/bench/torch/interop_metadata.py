"""Prepares photos with Pillow from the metadata of an ONNX export alone, and compares ONNX Runtime's probabilities with those
of `model predict`. Each case trains a small network whose metadata has other steps. Prints the largest difference.

  interop_metadata.py --coordinator bin/coordinator [--photos FILE ...]"""
import argparse
import io
import json
import math
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from typing import Any

import numpy
import onnxruntime
from PIL import Image, ImageOps

How = dict[str, Any]  # the metadata's "input"
FILTERS = {"bilinear": Image.BILINEAR, "bicubic": Image.BICUBIC}
PALE = 230  # the darkest value that is almost invisible on white


def background(image: Image.Image, how: How) -> Image.Image:
    def on(colour: str) -> Image.Image:
        return Image.alpha_composite(Image.new("RGBA", image.size, colour), image.convert("RGBA")).convert("RGB")

    if not image.has_transparency_data:
        return image
    if how["background"] != "auto":
        return on(how["background"])
    return on("black" if numpy.min(on("white")) >= PALE else "white")


def reduce(image: Image.Image, how: How) -> Image.Image:
    """Only this step is approximate: Convoy scales a JPEG file while it decodes it, and has its own encoder."""
    r, jpeg, shorter = how["reduce"], how["reduce"]["jpeg"], min(image.size)
    side = min(r["side"], max(1, math.isqrt(r["max_squares"] * r["side"] ** 2 * shorter // max(image.size))))
    if shorter <= side:
        return image  # it is stored without loss, unless that takes more than max_bytes
    image = image.resize([(n * side + shorter // 2) // shorter for n in image.size], FILTERS[r["filter"]])
    table = jpeg["small_qtable" if side < jpeg["small_side"] else "qtable"]
    lowest = table[0]
    while True:
        file = io.BytesIO()
        image.save(file, "JPEG", qtables=[[min(255, q * lowest // table[0]) for q in table]], subsampling=jpeg["subsampling"], optimize=True)
        if file.tell() <= max(jpeg["max_bytes"], image.width * image.height * jpeg["max_bits_per_pixel"] // 8) or lowest >= 255:
            return Image.open(file)
        lowest += (lowest + 2) // 3


def centre(image: Image.Image, how: How) -> Image.Image:
    height, width = how["centre"]
    w, h = min(image.width, max(1, image.height * width // height)), min(image.height, max(1, image.width * height // width))
    left, top = (image.width - w) // 2, (image.height - h) // 2
    return image.crop((left, top, left + w, top + h)).resize((width, height), Image.BILINEAR)


def resized(image: Image.Image, size: Sequence[int], name: str, width_first: bool) -> Image.Image:
    if width_first:  # Pillow may begin with the height, and rounds after each side
        image = image.resize((size[0], image.height), FILTERS[name])
    return image.resize(size, FILTERS[name])


def fit(image: Image.Image, how: How) -> Image.Image:
    room = how["width"], how["height"]
    size = [math.floor(n / how["crop_pct"]) for n in room]
    if how["fit"] == "crop" and size[0] == size[1]:
        size = [size[0] * n // min(image.size) for n in image.size]
    elif how["fit"] != "squash":
        ratio = {"crop": min, "pad": max, "border": max}[how["fit"]](image.width / size[0], image.height / size[1])
        size = [max(1, round(n / ratio)) for n in image.size]
    rounded = {"even": round, "down": math.floor}[how["crop_rounding"]]
    left, top = (rounded((n - most) / 2) if n > most else -((most - n) // 2) for n, most in zip(size, room))
    mean = how["mean"][::-1] if how["order"] == "bgr" else how["mean"]
    fitted = Image.new(image.mode, room, tuple(round(255 * m) for m in mean) if how["fit"] == "border" else 0)
    fitted.paste(resized(image, size, how["filter"], how.get("width_first", False)), (-left, -top))
    return fitted


def normalize(image: Image.Image, how: How) -> numpy.ndarray:
    return ((numpy.atleast_3d(image) / 255 - how["mean"]) / how["std"]).transpose(2, 0, 1).astype("f4")


# "figure" is not here: it leaves an image that already has the form of the examples as it is.
STEPS: dict[str, Callable[[Image.Image, How], Image.Image]] = {
    "orient": lambda image, _: ImageOps.exif_transpose(image),
    "background": background,
    "channels": lambda image, how: image.convert({1: "L", 3: "RGB"}[how["channels"]]),
    "reduce": reduce,
    "centre": centre,
    "stored": lambda image, how: resized(image, how["stored"][::-1], how["stored_filter"], True),
    "fit": fit,
    "pad": lambda image, how: ImageOps.expand(image, how["pad"]),
    "order": lambda image, _: Image.merge(image.mode, image.split()[::-1]),
}


def prepare(path: pathlib.Path, how: How) -> tuple[numpy.ndarray, numpy.ndarray]:
    """Returns the views of an image as one batch, and their weights in the mean of the logits."""
    image = Image.open(path)
    for step in how["steps"][:how["steps"].index("normalize")]:
        image = STEPS[step](image, how)
    x, settings = normalize(image, how), how.get("views", {})
    views = [(x, 1.0)]
    if shift := settings.get("shift"):
        edged = numpy.pad(x, [(0, 0), (shift, shift), (shift, shift)], "edge")
        views = [(x, 0.5), (edged[:, :-2 * shift, :-2 * shift], 0.25), (edged[:, 2 * shift:, 2 * shift:], 0.25)]
    if settings.get("flip"):
        views = [(side, weight / 2) for view, weight in views for side in (view, view[..., ::-1])]
    return numpy.stack([view for view, _ in views]), numpy.array([weight for _, weight in views])


def probabilities(runtime: onnxruntime.InferenceSession, path: pathlib.Path) -> numpy.ndarray:
    meta = runtime.get_modelmeta().custom_metadata_map
    views, weights = prepare(path, json.loads(meta["input"]))
    logits = weights @ runtime.run(["logits"], {"images": views})[0]
    if json.loads(meta["output"])["activation"] == "sigmoid":
        return 1 / (1 + numpy.exp(-logits))
    return numpy.exp(logits - numpy.logaddexp.reduce(logits))


# With equal pixels only the order of sums differs. JPEG codecs round in their own ways.
EQUAL_PIXELS, CLOSE_PIXELS = 1e-5, 0.05
MODEL = "[{type: conv, out: 8, kernel: 3, stride: 2}, {type: relu}, {type: maxpool, kernel: 3}, {type: flatten}, {type: linear, out: 3}]"
# A case has the mode of its examples, their size unless each has its own, and the job's settings.
CASES: dict[str, tuple[str, tuple[int, int] | None, list[str]]] = {
    "squashed": ("RGB", None, ["input.resize=24x32"]),
    "enlarged": ("RGB", (16, 16), ["input.resize=40", "input.normalize=dataset", "input.pad=2", "input.order=bgr"]),
    "grey-views": ("L", (20, 16), ["evaluation.flip=true", "evaluation.shift=2"]),
    "fitted": ("RGB", (40, 24), ["input.resize=24", "input.fit=pad", "input.filter=bicubic"]),
    "photos": ("RGB", None, ["input.resize=48", "input.fit=crop", "input.crop_pct=0.9", "input.filter=bicubic", "input.normalize=imagenet"]),
    "large-photos": ("RGB", None, ["input.resize=160", "input.fit=crop"]),
    "reduced": ("RGB", None, ["input.resize=160", "input.fit=crop", "input.photos=reduced"]),
}


def cloud(random: numpy.random.Generator, size: tuple[int, int], brightness: float) -> Image.Image:
    """Has details of all sizes, as photos do."""
    layers = [Image.fromarray(random.integers(0, 256, (n, n, 3), "u1")).resize(size, Image.BICUBIC) for n in (3, 9, 27, 81)]
    return Image.fromarray((brightness * numpy.average(layers, 0, (4, 3, 2, 1))).astype("u1"))


def drawn(folder: pathlib.Path) -> list[pathlib.Path]:
    random, turned = numpy.random.default_rng(1), Image.Exif()
    turned[0x0112] = 6
    cloud(random, (500, 333), 1).save(folder / "wide.jpg", quality=90)
    cloud(random, (400, 301), 0.8).save(folder / "turned.jpg", exif=turned)
    cloud(random, (1201, 203), 0.7).save(folder / "strip.png")
    cloud(random, (31, 45), 0.6).save(folder / "small.png")
    clear = cloud(random, (241, 239), 0.8)
    clear.putalpha(Image.linear_gradient("L").resize(clear.size).point(lambda v: 255 * (v > 40)))
    clear.save(folder / "clear.png")
    return sorted(folder.iterdir())


def check(coordinator: str, name: str, folder: pathlib.Path, photos: list[pathlib.Path]) -> bool:
    def convoy(*words: object) -> str:
        done = subprocess.run([coordinator, *map(str, words)], capture_output=True, text=True)
        if done.returncode:
            sys.exit(done.stderr)
        return done.stdout

    (mode, size, settings), random = CASES[name], numpy.random.default_rng(2)
    for i in range(30):
        (folder / "set" / str(i % 3)).mkdir(parents=True, exist_ok=True)
        cloud(random, size or (260 + i, 200), 1 - i % 3 / 5).convert(mode).save(folder / "set" / str(i % 3) / f"{i}.png")
    sets = [word for setting in ["model.layers=" + MODEL, *settings] for word in ("--set", setting)]
    convoy("train", "--data", folder / "set", "--epochs", 6, "--batch", 8, "--optimizer", "adam", "--lr", 0.002, "--threads", 1, "--out", folder / "run", *sets)
    convoy("model", "export", folder / "run", "-o", folder / "m.onnx")
    answers = json.loads(convoy("model", "predict", folder / "run", *photos, "-o", "json"))
    ours = numpy.array([[p["probability"] for p in sorted(x["predictions"], key=lambda p: p["class"])] for x in answers])
    runtime = onnxruntime.InferenceSession(folder / "m.onnx", providers=["CPUExecutionProvider"])
    theirs = numpy.array([probabilities(runtime, path) for path in photos])
    steps, differences = json.loads(runtime.get_modelmeta().custom_metadata_map["input"])["steps"], abs(ours - theirs).max(1)
    jpeg = numpy.array([Image.open(path).format == "JPEG" for path in photos])
    of_jpeg, of_others = (differences[some].max(initial=0) for some in (jpeg, ~jpeg))
    same = (ours.argmax(1) == theirs.argmax(1)).sum()
    print(f"{name:13} JPEG {of_jpeg:.1e}  others {of_others:.1e}  same class {same} of {len(photos)}  {' '.join(steps)}", flush=True)
    return of_jpeg < CLOSE_PIXELS and of_others < (CLOSE_PIXELS if "reduce" in steps else EQUAL_PIXELS)


def main() -> None:
    ap = argparse.ArgumentParser()
    ap.add_argument("--coordinator", default="coordinator")
    ap.add_argument("--photos", nargs="+", type=pathlib.Path, help="instead of drawn ones")
    a = ap.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        folder = pathlib.Path(temporary)
        photos = a.photos or drawn(folder)
        if failed := [name for name in CASES if not check(a.coordinator, name, folder / name, photos)]:
            sys.exit("failed: " + ", ".join(failed))


if __name__ == "__main__":
    main()
