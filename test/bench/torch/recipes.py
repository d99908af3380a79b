"""Trains in PyTorch on one thread, beside a job of `--effort 1` or `2`, and prints the test accuracy as JSON.

    recipes.py same|usual RECIPE.json FOLDER

`same` repeats the job: network, Muon, schedule, augmentation and test-time views. `usual` has the same widths, input,
epochs and augmentation, but what most scripts use otherwise: 3x3 convolutions with batch normalisation and ReLU, SGD
with a one-cycle schedule, and one view. FOLDER has train/CLASS and test/CLASS, or the four files of MNIST.
"""

import gzip
import json
import math
import sys
from pathlib import Path
from typing import Any

import numpy as np
import torch
from PIL import Image
from torch import Tensor, nn
from torch.nn import functional

Recipe = dict[str, Any]


def load(folder: Path, split: str, recipe: Recipe) -> tuple[Tensor, Tensor]:
    if not (folder / split).is_dir():
        prefix = "train" if split == "train" else "t10k"
        images, labels = (
            torch.frombuffer(bytearray(gzip.decompress(path.read_bytes())), dtype=torch.uint8)
            for path in sorted(folder.glob(prefix + "-*.gz"))
        )
        return images[16:].view(-1, 1, 28, 28) / 255, labels[8:].long()
    width, height = (recipe["input"][side] or recipe["data"][side] for side in ("width", "height"))
    files = [(f, label) for label, d in enumerate(sorted((folder / split).iterdir())) for f in sorted(d.iterdir())]
    pixels = [Image.open(f).convert("RGB").resize((width, height), Image.Resampling.BILINEAR) for f, _ in files]
    return torch.from_numpy(np.stack(pixels)).permute(0, 3, 1, 2) / 255, torch.tensor([label for _, label in files])


def whitening(images: Tensor) -> nn.Module:
    channels = images.shape[1]
    patches = functional.unfold(images[:: math.ceil(len(images) / 2000)], 2).transpose(0, 1).flatten(1)
    values, vectors = torch.linalg.eigh(patches @ patches.T / patches.shape[1])
    kernels = (vectors / (values + 5e-4).sqrt()).T.flip(0).reshape(-1, channels, 2, 2)
    layer = nn.Conv2d(channels, 8 * channels, 2, bias=False).requires_grad_(False)
    layer.weight.copy_(torch.cat([kernels, -kernels]))
    return layer


def network(recipe: Recipe, images: Tensor, same: bool) -> nn.Module:
    layers = [whitening(images)] if same else []
    channels = images.shape[1] * (8 if same else 1)
    for spec in recipe["layers"][1:-3]:
        if spec["type"] == "conv":
            conv = nn.Conv2d(channels, spec["out"], spec["kernel"] if same else 3, spec["stride"], 1, bias=False)
            if same:
                nn.init.dirac_(conv.weight[:channels])
            layers.append(conv)
            channels = spec["out"]
        elif spec["type"] == "maxpool":
            layers.append(nn.MaxPool2d(2, ceil_mode=True))
        elif spec["type"] == "batchnorm":
            norm = nn.BatchNorm2d(channels, momentum=recipe["optimizer"]["batchnorm_momentum"])
            norm.weight.requires_grad_(not same)
            layers += [norm, nn.GELU() if same else nn.ReLU(inplace=True)]
    head = nn.Linear(channels, recipe["data"]["classes"])
    if same:
        nn.init.zeros_(head.bias)
    return nn.Sequential(*layers, nn.AdaptiveAvgPool2d(1), nn.Flatten(), head).to(memory_format=torch.channels_last)


class Muon(torch.optim.Optimizer):  # type: ignore[misc]
    """torch.optim.Muon takes no convolutions, and its bfloat16 is slow on most processors."""

    def step(self) -> None:
        group = self.param_groups[0]
        for p in group["params"]:
            velocity = self.state[p].setdefault("velocity", torch.zeros_like(p))
            velocity.mul_(group["momentum"]).add_(p.grad)
            x = p.grad.add(velocity, alpha=group["momentum"]).flatten(1)
            x /= x.norm() + 1e-7
            for _ in range(group["iterations"]):
                gram = x @ x.T
                x = torch.addmm(x, torch.addmm(gram, gram, gram, beta=-4.775, alpha=2.0315), x, beta=3.4445)
            p.data.mul_(1 - group["lr"] * group["weight_decay"]).sub_(x.view(p.shape), alpha=group["lr"])


def updaters(recipe: Recipe, net: nn.Module, steps: int, same: bool) -> list[Any]:
    """Returns the optimizers, and then their schedules."""
    if not same:
        sgd = torch.optim.SGD(net.parameters(), 0.2, 0.9, weight_decay=5e-4, nesterov=True)
        return [sgd, torch.optim.lr_scheduler.OneCycleLR(sgd, 0.2, steps + 1)]
    o, warmup = recipe["optimizer"], recipe["schedule"]["warmup_steps"]
    trained = [p for p in net.parameters() if p.requires_grad]
    groups = [
        {"params": [p for p in trained if p.ndim == n], "weight_decay": (n - 1) * o["weight_decay"]} for n in (1, 2)
    ]
    both = [
        Muon([p for p in trained if p.ndim == 4], o),
        torch.optim.AdamW(groups, o["lr"] / 4, (o["beta1"], o["beta2"])),
    ]

    def share(step: int) -> float:
        return float(min((step + 1) / (warmup + 1), (steps - step) / (steps - warmup)))

    return both + [torch.optim.lr_scheduler.LambdaLR(each, share) for each in both]


def shifted(images: Tensor, most: int, offsets: list[list[int]]) -> Tensor:
    height, width = images.shape[2:]
    padded = functional.pad(images, [most] * 4, "replicate")
    return torch.stack([each[:, y : y + height, x : x + width] for each, (y, x) in zip(padded, offsets, strict=True)])


def train(recipe: Recipe, net: nn.Module, x: Tensor, y: Tensor, same: bool) -> None:
    augment, mirrored = recipe["augment"], torch.rand(len(x)) < 0.5
    batches = math.ceil(len(x) / (recipe["batch"] if same else min(128, recipe["batch"])))
    shift = round(augment["shift"] * x.shape[2] / recipe["data"]["height"])
    steppers = updaters(recipe, net, recipe["epochs"] * batches, same)
    smoothing = recipe["label_smoothing"] if same else 0.0
    for _ in range(recipe["epochs"]):
        mirrored = ~mirrored & augment["flip"]
        for batch in torch.randperm(len(x)).tensor_split(batches):
            net.zero_grad()
            for part in batch.tensor_split(math.ceil(len(batch) / 64)):  # these stay in the cache
                images = torch.where(mirrored[part].view(-1, 1, 1, 1), x[part].flip(3), x[part])
                if shift:
                    images = shifted(images, shift, torch.randint(2 * shift + 1, (len(part), 2)).tolist())
                outputs = net(images.contiguous(memory_format=torch.channels_last))
                loss = functional.cross_entropy(outputs, y[part], reduction="sum", label_smoothing=smoothing)
                (loss / len(batch)).backward()
            for each in steppers:
                each.step()


def predict(net: nn.Module, images: Tensor, evaluation: Recipe) -> Tensor:
    views = [(images, 2)]
    if shift := evaluation.get("shift"):
        views += [(shifted(images, shift, [[at, at]] * len(images)), 1) for at in (0, 2 * shift)]
    if evaluation.get("flip"):
        views += [(view.flip(3), weight) for view, weight in views]
    outputs = [weight * net(view.contiguous(memory_format=torch.channels_last)) for view, weight in views]
    return torch.stack(outputs).sum(0).argmax(1)


def main() -> None:
    same, recipe, folder = sys.argv[1] == "same", json.loads(Path(sys.argv[2]).read_text()), Path(sys.argv[3])
    if recipe["augment"].get("cutout"):
        raise SystemExit("this script has no cutout: take a lower effort")
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    torch.manual_seed(recipe["seed"])
    (x, y), (test_x, test_y) = (load(folder, split, recipe) for split in ("train", "test"))
    deviation, mean = torch.std_mean(x, (0, 2, 3), keepdim=True)
    for images in (x, test_x):
        images.sub_(mean).div_(deviation)
    net = network(recipe, x, same)
    train(recipe, net, x, y, same)
    with torch.inference_mode():
        evaluation = recipe.get("evaluation", {}) if same else {}
        answers = torch.cat([predict(net.eval(), part, evaluation) for part in test_x.split(64)])
    print(json.dumps({"test_accuracy": (answers == test_y).float().mean().item()}))


if __name__ == "__main__":
    main()
