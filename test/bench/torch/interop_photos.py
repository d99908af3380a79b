"""Compares `model predict` with the exports that take a photo, for runs that start from published weights.

ONNX Runtime and OpenVINO get Pillow's decoded pixels and the graph of --with-preprocessing. timm and Transformers
load the exported folder. The photos are those of a folder, and enlargements of some to 12 megapixels. Prints the largest
difference of a probability, and fails beyond 0.01 or on a warning.

  interop_photos.py --coordinator bin/coordinator [--photos FOLDER] [--runs RUN ...]

FOLDER has a subfolder for each class. Without --runs, three networks are trained on it.
"""

import argparse
import json
import logging
import pathlib
import sys
import tempfile
import warnings
from collections.abc import Callable

import numpy
import timm
import torch
import transformers
from interop_graph import Run, convoy, predict, runtimes
from interop_metadata import cloud
from PIL import Image, ImageOps

TOLERANCE = 0.01
LARGE = 4000, 3000
COLUMNS = ["ONNX Runtime", "OpenVINO", "timm", "Transformers"]
WEIGHTS = {
    "resnet18": "timm/resnet18.a1_in1k",
    "mobilenet-v3": "timm/mobilenetv3_small_100.lamb_in1k",
    "dinov2": "facebook/dinov2-small",
}

# A program returns the probabilities of a photo's classes, in the order of the outputs.
Program = Callable[[Image.Image], list[float]]


class Failing(logging.Handler):
    """timm and Transformers log most of their warnings."""

    def emit(self, record: logging.LogRecord) -> None:
        sys.exit(f"{record.name} warns: {record.getMessage()}")


def drawn(folder: pathlib.Path) -> pathlib.Path:
    random = numpy.random.default_rng(1)
    for i in range(30):
        (folder / f"class{i % 3}").mkdir(parents=True, exist_ok=True)
        size = int(random.integers(180, 520)), int(random.integers(180, 520))
        cloud(random, size, 1 - i % 3 / 10).save(folder / f"class{i % 3}" / f"{i}.jpg", quality=90)
    return folder


def spread(paths: list[pathlib.Path], count: int) -> list[pathlib.Path]:
    count = min(count, len(paths))
    return [paths[i * len(paths) // count] for i in range(count)]


def enlarged(photos: list[pathlib.Path], folder: pathlib.Path) -> list[pathlib.Path]:
    """Every second photo is a portrait. The noise stands for a sensor's, which a resize must average away."""
    random, paths = numpy.random.default_rng(1), []
    for i, photo in enumerate(photos):
        with Image.open(photo) as image:
            pixels = numpy.asarray(image.convert("RGB").resize(LARGE[:: (-1) ** i], Image.Resampling.BICUBIC))
        noisy = (pixels + random.integers(-12, 13, pixels.shape, "i2")).clip(0, 255)
        paths.append(folder / f"large-{i}.jpg")
        Image.fromarray(noisy.astype("u1")).save(paths[-1], quality=92)
    return paths


def in_graph(run: Run) -> Program:
    return lambda image: list(run(numpy.array(image))["probabilities"])


def in_timm(folder: pathlib.Path, classes: list[str]) -> Program:
    model = timm.create_model(f"local-dir:{folder}", pretrained=True).eval()
    transform = timm.data.create_transform(**timm.data.resolve_model_data_config(model))
    if model.pretrained_cfg["label_names"] != classes:
        sys.exit(f"timm has the classes {model.pretrained_cfg['label_names']}, want {classes}")
    return lambda image: list(model(transform(image)[None])[0].softmax(0).tolist())


def in_transformers(folder: pathlib.Path, classes: list[str], of_timm: bool) -> Program:
    # timm's preprocessing has only this backend, and Transformers says so for every model of timm unless it is named.
    processor = transformers.AutoImageProcessor.from_pretrained(folder, backend="pil") if of_timm else None
    pipeline = transformers.pipeline("image-classification", model=str(folder), image_processor=processor)

    def probabilities(image: Image.Image) -> list[float]:
        scores = {answer["label"]: answer["score"] for answer in pipeline(image, top_k=len(classes))}
        return [scores[name] for name in classes]

    return probabilities


def programs(coordinator: str, run: pathlib.Path, classes: list[str], folder: pathlib.Path) -> dict[str, Program]:
    graph, published = folder / "graph.onnx", folder / "published"
    convoy(coordinator, "model", "export", run, "--with-preprocessing", "-o", graph)
    result = convoy(coordinator, "model", "export", run, "-o", f"{published}/", "-o", "json")
    found = {name: in_graph(runtime) for name, runtime in runtimes(graph).items()}
    if of_timm := json.loads(result)["file_format"] == "timm":
        found["timm"] = in_timm(published, classes)
    return found | {"Transformers": in_transformers(published, classes, of_timm)}


def compare(coordinator: str, run: pathlib.Path, sets: dict[str, list[pathlib.Path]], folder: pathlib.Path) -> bool:
    """Prints a run's rows of the table."""
    answers = {name: predict(coordinator, run, photos) for name, photos in sets.items()}
    classes = [p["name"] for p in next(iter(answers.values()))[0]["predictions"]]
    found, right = programs(coordinator, run, classes, folder), True
    for name, photos in sets.items():
        differences: dict[str, list[float]] = {program: [] for program in found}
        for path, answer in zip(photos, answers[name], strict=True):
            want = numpy.array([p["probability"] for p in answer["predictions"]])
            with Image.open(path) as file:
                image = ImageOps.exif_transpose(file).convert("RGB")
            for program, probabilities in found.items():
                differences[program].append(abs(want - probabilities(image)).max())
        largest = {program: numpy.max(values) for program, values in differences.items()}
        row(run.name, name, [f"{largest[program]:.1e}" if program in found else "-" for program in COLUMNS])
        right = right and all(value <= TOLERANCE for value in largest.values())
    return right


def row(run: str, photos: str, cells: list[str]) -> None:
    print(f"{run:14} {photos:14}", *(f"{cell:>13}" for cell in cells), flush=True)


def trained(coordinator: str, photos: pathlib.Path, weights: str, run: pathlib.Path) -> pathlib.Path:
    settings = ["--freeze", "backbone", "--set", "precision=fp32", "--threads", 1]
    convoy(coordinator, "train", "--data", photos, "--weights", weights, *settings, "--out", run)
    return run


def main() -> None:
    ap = argparse.ArgumentParser()
    ap.add_argument("--coordinator", default="coordinator")
    ap.add_argument("--photos", type=pathlib.Path, help="a folder of labelled photos, instead of drawn ones")
    ap.add_argument("--runs", nargs="+", type=pathlib.Path, help="runs in float32, instead of new ones")
    ap.add_argument("--count", type=int, default=100, help="the number of photos to compare")
    ap.add_argument("--large", type=int, default=6, help="the number of those to enlarge")
    a = ap.parse_args()
    torch.set_num_threads(1)
    torch.set_grad_enabled(False)
    transformers.logging.disable_progress_bar()
    warnings.simplefilter("error")
    for library in "timm", "transformers":
        logging.getLogger(library).addHandler(Failing(logging.WARNING))
    with tempfile.TemporaryDirectory() as temporary:
        work = pathlib.Path(temporary)
        labelled = a.photos or drawn(work / "photos")
        files = sorted(p for p in labelled.rglob("*") if p.suffix.lower() in (".jpg", ".jpeg", ".png"))
        if not files or min(a.count, a.large) < 1:
            sys.exit("there is nothing to compare: give JPEG or PNG files, and positive counts")
        photos = spread(files, a.count)
        large = enlarged(spread(photos, a.large), work)
        sets = {f"{len(photos)} photos": photos, f"{len(large)} of 12 MP": large}
        runs = a.runs or [trained(a.coordinator, labelled, source, work / name) for name, source in WEIGHTS.items()]
        row("run", "photos", COLUMNS)
        if failed := [run.name for run in runs if not compare(a.coordinator, run, sets, work)]:
            sys.exit(f"beyond {TOLERANCE}: " + ", ".join(failed))


if __name__ == "__main__":
    main()
