"""Trains PyTorch modules with convoy.train, on two threads. It needs the Python package.

./python imported.py speed [NAME...]                         beside PyTorch, and ResNet-18 beside the built-in one
./python imported.py defaults --data SET --resize N NAME...  test accuracy with the default settings

A name is torchvision's, such as resnet18, or that of timm's pretrained weights, such as resnet18.a1_in1k."""

import argparse
import statistics
import tempfile
from pathlib import Path
from typing import Any

import tuned

THREADS, BATCH, CLASSES = 2, 32, 10
tuned.tune(THREADS)

import step
import timm
import torch
import torchvision

import convoy


def module(name: str, classes: int, seed: int = 1) -> Any:
    torch.manual_seed(seed)
    if "." in name:
        return timm.create_model(name, pretrained=True, num_classes=classes)
    options = {"aux_logits": False, "init_weights": False} if name in ("googlenet", "inception_v3") else {}
    return torchvision.models.get_model(name, num_classes=classes, **options)


def train(**flags: Any) -> Any:
    with tempfile.TemporaryDirectory() as folder:
        return convoy.train(**flags, threads=THREADS, no_progress=True, out=Path(folder, "run"))


def spread(values: list[float], digits: int) -> str:
    return "{:.{n}f} ({:.{n}f}–{:.{n}f})".format(statistics.median(values), min(values), max(values), n=digits)


def speed(name: str, turns: int, seconds: float) -> None:
    """Convoy's figure is that of a short run with its data loading; PyTorch's is the bare step in its faster layout."""
    side = 299 if name == "inception_v3" else 224
    steps = [step.step_of(module(name, CLASSES), (3, side, side), BATCH, layout) for layout in ("nhwc", "nchw")]
    for each in steps:
        step.warm_up(each)
    time, best = min((statistics.median(step.measure(each, 1)), i) for i, each in enumerate(steps))
    counts = {"train": BATCH * max(8, int(2 * seconds / time)), "test": CLASSES}
    data = {
        split: (torch.randint(256, (n, 3, side, side), dtype=torch.uint8), torch.arange(n) % CLASSES)
        for split, n in counts.items()
    }
    job = {"data": data, "epochs": 1, "batch": BATCH, "optimizer": "sgd", "lr": 0.001, "momentum": 0, "clip_norm": 0}
    models = [("imported", {"model": module(name, CLASSES)})]
    if name == "resnet18":  # with the same micro-batches
        models.append(("built-in", {"model": name, "micro_batches": 2}))
    rates: dict[str, list[float]] = {kind: [] for kind in ("PyTorch", *dict(models))}
    for _ in range(turns):
        for kind, model in models:
            rates[kind].append(train(**model, **job).images_per_second)
        models.reverse()  # the first run after a pause is slower
        rates["PyTorch"].append(BATCH / statistics.median(step.measure(steps[best], seconds)))
    ours = rates.pop("imported")
    for rival, theirs in rates.items():
        ratios = [a / b for a, b in zip(ours, theirs, strict=True)]
        print(f"| {name} | {spread(ours, 1)} | {rival} | {spread(theirs, 1)} | {spread(ratios, 2)} |", flush=True)


def defaults(name: str, data: str, resize: int, seeds: int) -> None:
    classes = convoy.command("job submit", dry_run=True, data=data, resize=resize).recipe.data.classes
    runs = [train(model=module(name, classes, s), data=data, resize=resize, seed=s) for s in range(1, seeds + 1)]
    print(f"| {name} | {runs[0].epochs} | {spread([100 * run.test_accuracy for run in runs], 1)} |", flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("part", choices=["speed", "defaults"])
    parser.add_argument("names", nargs="*")
    parser.add_argument("--data", default="digits")
    parser.add_argument("--resize", type=int, default=224)
    parser.add_argument("--turns", type=int, default=3, help="for defaults, the number of seeds")
    parser.add_argument("--seconds", type=float, default=8)
    args = parser.parse_intermixed_args()
    step.start(THREADS)
    for name in args.names or ["resnet18", "shufflenet_v2_x1_0", "squeezenet1_1", "inception_v3"]:
        if args.part == "speed":
            speed(name, args.turns, args.seconds)
        else:
            defaults(name, args.data, args.resize, args.turns)
