"""Compares the graphs of `model export --with-preprocessing` with `model predict`, in ONNX Runtime and OpenVINO.

Each case trains a small network whose card has other steps, and gives it lossless images from one pixel to very long ones.
Prints the largest difference of a probability, and how many labels and marks of unfamiliar images differ.

  interop_graph.py --coordinator bin/coordinator [--cases NAME ...]
"""

import argparse
import dataclasses
import json
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Callable
from typing import Any

import numpy
import onnx
import onnxruntime
import openvino
import tifffile
from interop_metadata import cloud
from PIL import Image

# Sums in float32 round a few resized pixels the other way than Pillow's integers do.
TOLERANCE = 0.001
SIZES = [(1, 1), (2, 3), (31, 45), (48, 48), (333, 500), (501, 332), (1201, 203), (90, 700), (16384, 3), (5, 9000)]
STEM = "{type: conv, out: 8, kernel: 3, stride: 2}, {type: relu}"
DENSE = f"[{STEM}, {{type: flatten}}, {{type: linear, out: 3}}]"
SLIDING = f"[{STEM}, {{type: conv, out: 3, kernel: 1}}, {{type: gap}}]"

Run = Callable[[Any], dict[str, Any]]  # takes the input as an array


@dataclasses.dataclass
class Case:
    settings: str
    size: tuple[int, int] | None = None  # of all examples, unless each has its own
    mode: str = "RGB"
    layers: str = DENSE
    multi_label: bool = False
    bands: int = 0  # of TIFF files with signed 16-bit values; 0 for PNG files


CASES = {
    "crop": Case("input.resize=48 input.fit=crop input.crop_pct=0.9 input.filter=bicubic input.normalize=imagenet"),
    "crop-down": Case("input.resize=32 input.fit=crop input.crop_pct=0.875 input.crop_rounding=down", layers=SLIDING),
    "oblong": Case("input.resize=24x40 input.fit=crop input.crop_pct=0.8", multi_label=True),
    "bars": Case("input.resize=32 input.fit=pad input.filter=bicubic input.order=bgr input.normalize=imagenet"),
    "squash": Case("input.resize=32x24 input.fit=squash input.crop_pct=0.9 evaluation.flip=true"),
    "no-fit": Case("input.resize=24x32"),
    "enlarged": Case("input.resize=40 input.normalize=dataset input.pad=2 input.order=bgr", (16, 16)),
    "stored": Case("input.resize=24 input.fit=pad input.filter=bicubic", (40, 24)),
    "grey-views": Case("evaluation.flip=true evaluation.shift=2", (20, 16), "L"),
    "window": Case("input.resize=24", (40, 24), bands=1),
    "window-rgb": Case("input.resize=48 input.fit=crop input.filter=bicubic", bands=3),
    "two-bands": Case("input.resize=32 input.fit=pad data.bands=5,2", bands=6),
}


def convoy(coordinator: str, *words: object) -> str:
    done = subprocess.run([coordinator, *map(str, words)], capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(done.stderr)
    return done.stdout


def predict(coordinator: str, model: pathlib.Path, photos: list[pathlib.Path]) -> list[dict[str, Any]]:
    """Returns the answers, with the classes in the order of the outputs."""
    answers: list[dict[str, Any]] = json.loads(
        convoy(coordinator, "model", "predict", model, *photos, "--all-scores", "--threads", 1, "-o", "json")
    )
    for answer in answers:
        answer["predictions"].sort(key=lambda p: p["class"])
    return answers


def runtimes(path: pathlib.Path) -> dict[str, Run]:
    """Checks a graph, and opens it in each runtime."""
    onnx.checker.check_model(path, full_check=True)
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    session = onnxruntime.InferenceSession(path, options, providers=["CPUExecutionProvider"])
    compiled = openvino.compile_model(path, "CPU", {"INFERENCE_PRECISION_HINT": "f32", "INFERENCE_NUM_THREADS": 1})
    names = [output.name for output in session.get_outputs()]

    def in_openvino(image: Any) -> dict[str, Any]:
        outputs = compiled(image)
        return {name: outputs[name] for name in names}

    return {
        "ONNX Runtime": lambda image: dict(zip(names, session.run(names, {"image": image}), strict=True)),
        "OpenVINO": in_openvino,
    }


def save(image: Image.Image, path: pathlib.Path, case: Case) -> pathlib.Path:
    if not case.bands:
        image.convert(case.mode).save(path)
        return path
    values = numpy.asarray(image).astype("i2")[..., numpy.arange(case.bands) % 3] * 13 - 700
    values = values.squeeze(2) if case.bands == 1 else values
    tifffile.imwrite(path, values, photometric="minisblack", planarconfig="contig")
    return path


def load(path: pathlib.Path, case: Case) -> Any:
    if case.bands:
        return numpy.atleast_3d(tifffile.imread(path)).astype("f4")
    return numpy.array(Image.open(path).convert("RGB"))


def calibrated(coordinator: str, case: Case, folder: pathlib.Path) -> pathlib.Path:
    random, examples, rows = numpy.random.default_rng(2), folder / "set", ["file,labels"]
    for i in range(120):
        name = ("" if case.multi_label else f"{i % 3}/") + f"{i}.{'tif' if case.bands else 'png'}"
        (examples / name).parent.mkdir(parents=True, exist_ok=True)
        save(cloud(random, case.size or (60 + i, 80), 1 - i % 3 / 10), examples / name, case)
        rows.append(f"{name},{['a', 'a;b', 'c'][i % 3]}")
    if case.multi_label:
        (examples / "labels.csv").write_text("\n".join(rows))
    settings = [
        word for setting in ["model.layers=" + case.layers, *case.settings.split()] for word in ("--set", setting)
    ]
    training = ["--epochs", 3, "--batch", 8, "--optimizer", "adam", "--lr", 0.001, "--validation", 0.3, "--threads", 1]
    reading = ["--label-separator", ";"] if case.multi_label else []
    convoy(coordinator, "train", "--data", examples, *reading, *training, *settings, "--out", folder / "run")
    convoy(coordinator, "model", "calibrate", folder / "run", "--threads", 1, "-o", folder / "calibrated.safetensors")
    return folder / "calibrated.safetensors"


def check(coordinator: str, name: str, folder: pathlib.Path, photos: list[pathlib.Path]) -> bool:
    model, graph, right = calibrated(coordinator, CASES[name], folder), folder / "graph.onnx", True
    if CASES[name].bands:
        photos = [save(Image.open(path), folder / (path.stem + ".tif"), CASES[name]) for path in photos]
    photos = photos + sorted((folder / "set").rglob("*" + photos[0].suffix))[::6]
    convoy(coordinator, "model", "export", model, "--with-preprocessing", "-o", graph)
    answers = predict(coordinator, model, photos)
    for runtime, run in runtimes(graph).items():
        largest, decisions = 0.0, 0
        for path, answer in zip(photos, answers, strict=True):
            outputs = run(load(path, CASES[name]))
            largest = numpy.maximum(
                largest, abs(outputs["probabilities"] - [p["probability"] for p in answer["predictions"]]).max()
            )
            decisions += bool(outputs["unfamiliar"]) != answer.get("unfamiliar", False)
            if CASES[name].multi_label:
                decisions += (outputs["labels"] != [p["name"] in answer["labels"] for p in answer["predictions"]]).sum()
        marked = sum(answer.get("unfamiliar", False) for answer in answers)
        print(
            f"{name:11} {runtime:13} probabilities {largest:.1e}  other decisions {decisions}  unfamiliar {marked} of {len(photos)}",
            flush=True,
        )
        right = right and largest < TOLERANCE and decisions == 0
    return right


def main() -> None:
    ap = argparse.ArgumentParser()
    ap.add_argument("--coordinator", default="coordinator")
    ap.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    a = ap.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        folder, random = pathlib.Path(temporary), numpy.random.default_rng(1)
        photos = [folder / f"{width}x{height}.png" for width, height in SIZES]
        for path, size in zip(photos, SIZES, strict=True):
            cloud(random, size, 0.9).save(path)
        if failed := [name for name in a.cases if not check(a.coordinator, name, folder / name, photos)]:
            sys.exit("failed: " + ", ".join(failed))


if __name__ == "__main__":
    main()
