"""Compares training with several labels, on mosaics of four CIFAR-10 photographs.

  several_labels.py mosaics --data-dir PHOTOGRAPHS --to DIR    writes the mosaics and labels.csv
  several_labels.py job --data-dir DIR --to PLAN --seed 1      writes a job file and its initial weights
  coordinator train --job PLAN/job.yaml
  several_labels.py train --data-dir DIR --seed 1              trains that recipe in PyTorch, and prints the test's metrics

PHOTOGRAPHS holds train/CLASS/FILE and test/CLASS/FILE. Both trainings have the same network, initial weights, splits,
order of examples and rates."""
import argparse
import csv
import json
import math
import sys
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray
from PIL import Image

if TYPE_CHECKING:  # making mosaics needs no PyTorch
    from torch import Tensor, nn

CLASSES, BATCH, RATE, MOMENTUM, DECAY = 10, 64, 0.02, 0.9, 0.0005
CONVOLUTIONS = [(16, 2), (32, 2), (64, 2), (64, 1)]  # channels and stride
LAST_SIDE = 8


def mosaics(photographs: Path, to: Path, examples: int) -> None:
    """No photograph is used twice. Validation and test get a tenth and a quarter as many mosaics as training."""
    random = np.random.default_rng(1)
    shuffled = {}
    for part in ("train", "test"):
        files = sorted((photographs / part).glob("*/*"))
        shuffled[part] = [files[i] for i in random.permutation(len(files))]
    (to / "images").mkdir(parents=True)
    with open(to / "labels.csv", "w", newline="") as f:
        table = csv.writer(f)
        table.writerow(["file", "labels", "split"])
        for split, part, count in (("train", "train", examples), ("val", "train", examples // 10), ("test", "test", examples // 4)):
            for i in range(count):
                four, image = [shuffled[part].pop() for _ in range(4)], Image.new("RGB", (64, 64))
                for k, file in enumerate(four):
                    with Image.open(file) as photograph:
                        image.paste(photograph, (k % 2 * 32, k // 2 * 32))
                name = f"images/{split}{i:05}.png"
                image.save(to / name, compress_level=0)
                table.writerow([name, " ".join(sorted({file.parent.name for file in four})), split])


def network(seed: int) -> "nn.Sequential":
    import torch
    from torch import nn

    torch.manual_seed(seed)
    layers: list[nn.Module] = []
    channels = 3
    for out, stride in CONVOLUTIONS:
        layers += [nn.Conv2d(channels, out, 3, stride, 1, bias=False), nn.BatchNorm2d(out), nn.ReLU()]
        channels = out
    return nn.Sequential(*layers, nn.MaxPool2d(LAST_SIDE), nn.Flatten(), nn.Linear(channels, CLASSES))


def job(data: Path, to: Path, seed: int, epochs: int) -> None:
    from safetensors.torch import save_file

    to.mkdir(parents=True, exist_ok=True)
    weights = to.resolve() / "initial.safetensors"
    save_file(network(seed).state_dict(), weights)
    layers: list[dict[str, object]] = []
    for out, stride in CONVOLUTIONS:
        layers += [{"type": "conv", "out": out, "kernel": 3, "stride": stride, "padding": 1, "bias": False}, {"type": "batchnorm"}, {"type": "relu"}]
    layers += [{"type": "maxpool", "kernel": LAST_SIDE}, {"type": "flatten"}, {"type": "linear", "out": CLASSES}]
    keys = {
        "name": "mosaics", "model": {"layers": layers, "weights": str(weights)},
        "data": {"dir": str(data.resolve()), "label_separator": "space"},
        "input": {"normalize": "range", "low": -2, "high": 2},
        "epochs": epochs, "batch": BATCH, "micro_batches": 1, "drop_last": True, "seed": seed,  # one micro-batch normalises as PyTorch does
        "optimizer": {"lr": RATE, "momentum": MOMENTUM, "weight_decay": DECAY}, "schedule": {"type": "cosine", "warmup_epochs": 1},
    }
    (to / "job.yaml").write_text("".join(f"{key}: {json.dumps(value)}\n" for key, value in keys.items()))


def read(data: Path) -> dict[str, tuple["Tensor", "Tensor"]]:
    """The pixels and the targets of each split, sorted by their labels as Convoy sorts them."""
    import torch

    with open(data / "labels.csv", newline="") as f:
        rows = list(csv.DictReader(f))
    classes = sorted({name for row in rows for name in row["labels"].split()})
    splits = {}
    for split in ("train", "val", "test"):
        own = sorted((row for row in rows if row["split"] == split), key=lambda row: row["labels"].split())
        pixels = np.stack([np.asarray(Image.open(data / row["file"])) for row in own])
        targets = [[float(name in row["labels"].split()) for name in classes] for row in own]
        splits[split] = torch.from_numpy(pixels).permute(0, 3, 1, 2), torch.tensor(targets)
    return splits


def inputs(pixels: "Tensor") -> "Tensor":
    return pixels * (4 / 255) - 2


def order(seed: int, epoch: int, n: int) -> NDArray[np.int64]:
    """NewPermutation of internal/numeric/rng: with another order, chance would hide a difference."""
    word, keys = 0xFFFFFFFF, []
    for block in range(4):  # of Philox
        c, k = [1 << 24 | block, 0, epoch, 0], [seed & word, seed >> 32]
        for _ in range(10):
            p, q = c[0] * 0xD2511F53, c[2] * 0xCD9E8D57
            c, k = [q >> 32 ^ c[1] ^ k[0], q & word, p >> 32 ^ c[3] ^ k[1], p & word], [(k[0] + 0x9E3779B9) & word, (k[1] + 0xBB67AE85) & word]
        keys += [c[0] | c[1] << 32, c[2] | c[3] << 32]
    half = max(((n - 1).bit_length() + 1) // 2, 1)
    x, walking, mask = np.arange(n, dtype=np.uint64), np.ones(n, bool), (1 << half) - 1
    while walking.any():
        left, right = x[walking] >> half, x[walking] & mask
        for key in keys:
            z = right + key
            z = (z ^ z >> 30) * 0xBF58476D1CE4E5B9
            z = (z ^ z >> 27) * 0x94D049BB133111EB
            left, right = right, left ^ (z ^ z >> 31) & mask
        x[walking] = left << half | right
        walking = x >= n
    return x.astype(np.int64)


def best_threshold(true: NDArray[np.float32], scores: NDArray[np.float32]) -> float:
    from sklearn.metrics import precision_recall_curve

    precision, recall, thresholds = precision_recall_curve(true, scores)
    f1 = (precision * recall / np.maximum(precision + recall, 1e-12))[:-1]
    best = int(f1.argmax())
    return float(thresholds[best] + thresholds[max(best - 1, 0)]) / 2


def train(data: Path, seed: int, epochs: int, threads: int) -> None:
    import torch
    from sklearn.metrics import average_precision_score, f1_score

    torch.set_num_threads(threads)
    splits, net = read(data), network(seed).to(memory_format=torch.channels_last)
    pixels, targets = splits["train"]
    steps = len(pixels) // BATCH
    sgd = torch.optim.SGD(net.parameters(), lr=RATE, momentum=MOMENTUM, weight_decay=DECAY)
    schedule = torch.optim.lr_scheduler.LambdaLR(
        sgd, lambda n: (n + 1) / (steps + 1) if n < steps else (1 + math.cos(math.pi * (n - steps) / ((epochs - 1) * steps))) / 2)
    criterion = torch.nn.BCEWithLogitsLoss(reduction="sum")
    for epoch in range(epochs):
        total = 0.0
        for batch in torch.from_numpy(order(seed, epoch, len(pixels)))[: steps * BATCH].split(BATCH):
            sgd.zero_grad()
            loss = criterion(net(inputs(pixels[batch])), targets[batch]) / BATCH
            loss.backward()
            sgd.step()
            schedule.step()
            total += loss.item()
        print(f"epoch {epoch + 1}: loss {total / steps:.4f}", file=sys.stderr, flush=True)

    net.eval()
    with torch.inference_mode():
        scores = {split: torch.cat([net(inputs(x)) for x in splits[split][0].split(BATCH)]).numpy() for split in ("val", "test")}
    true = splits["test"][1].numpy()
    predicted = scores["test"] > [best_threshold(t, s) for t, s in zip(splits["val"][1].numpy().T, scores["val"].T)]
    print(json.dumps({
        "torch": torch.__version__, "chance": round(float(true.mean()), 4),
        "mean_average_precision": round(average_precision_score(true, scores["test"]), 4),
        **{f"{average}_f1": round(f1_score(true, predicted, average=average), 4) for average in ("micro", "macro")},
    }))


ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
ap.add_argument("part", choices=["mosaics", "job", "train"])
ap.add_argument("--data-dir", type=Path, required=True)
ap.add_argument("--to", type=Path)
ap.add_argument("--examples", type=int, default=10_000, help="mosaics for training, at most 10,000")
ap.add_argument("--epochs", type=int, default=6, help="at least 2: the first one warms up")
ap.add_argument("--seed", type=int, default=1)
ap.add_argument("--threads", type=int, default=2)
a = ap.parse_args()
if a.part == "train":
    train(a.data_dir, a.seed, a.epochs, a.threads)
elif a.to is None:
    ap.error(f"{a.part} needs --to")
elif a.part == "job":
    job(a.data_dir, a.to, a.seed, a.epochs)
else:
    mosaics(a.data_dir, a.to, a.examples)
