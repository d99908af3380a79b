#!/usr/bin/env python3
"""Fine-tunes a timm network on a folder with train/CLASS and val/CLASS or test/CLASS, and prints JSON.

The recipe is the best that was found for PyTorch: given statistics throughout; first the head and
the normalisations, for an epoch or a third of a shorter job; then all layers, with rates of
1 : 10 : 100 by depth; AdamW and one cycle in each phase. --head fits only a logistic regression to
features that are computed once. The last state is evaluated once.
"""
import argparse
import itertools
import json
import math
import pathlib
from collections.abc import Iterator

import timm
import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.utils.data import DataLoader
from torchvision import datasets, transforms

BATCH, RATE = 32, 0.01
LAST = torch.channels_last


def photos(folder: pathlib.Path, size: int, training: bool) -> DataLoader:
    if training:
        shape = [transforms.RandomResizedCrop(size, (0.8, 1)), transforms.RandomHorizontalFlip()]
    else:
        shape = [transforms.Resize(size), transforms.CenterCrop(size)]
    floats = [transforms.ToTensor(), transforms.Normalize(timm.data.IMAGENET_DEFAULT_MEAN, timm.data.IMAGENET_DEFAULT_STD)]
    examples = datasets.ImageFolder(folder, transforms.Compose(shape + floats))
    return DataLoader(examples, BATCH, shuffle=training, drop_last=training)


@torch.no_grad()
def evaluate(net: nn.Module, examples: DataLoader) -> tuple[Tensor, Tensor]:
    outputs = [net(images.to(memory_format=LAST)) for images, _ in examples]
    return torch.cat(outputs), torch.tensor(examples.dataset.targets)


def phase(net: nn.Module, batches: Iterator[list[Tensor]], steps: int, peaks: list[float], rise: float, start: float) -> None:
    """Trains for some steps. peaks are the highest rates of the early layers, the late ones and the head."""
    groups = []
    for name, p in net.named_parameters():
        depth = 2 if name.startswith("fc") else 1 if name.startswith(("layer3", "layer4")) else 0
        if p.requires_grad:
            groups.append({"params": [p], "peak": peaks[depth], "weight_decay": 0.01 if p.ndim > 1 else 0})
    optimizer = torch.optim.AdamW(groups, eps=1e-5, fused=True)
    for step, (images, labels) in enumerate(itertools.islice(batches, steps)):
        done = step / steps
        rising = done < rise
        wave = math.sin(math.pi / 2 * (done / rise if rising else (1 - done) / (1 - rise))) ** 2
        for g in groups:
            g["lr"] = g["peak"] * (start + (1 - start) * wave if rising else wave)
            g["betas"] = (0.95 - 0.1 * wave, 0.99)
        optimizer.zero_grad()
        F.cross_entropy(net(images.to(memory_format=LAST)), labels).backward()
        optimizer.step()


def tune(net: nn.Module, train: DataLoader, epochs: int) -> None:
    net.reset_classifier(len(train.dataset.classes))
    batches = itertools.chain.from_iterable(itertools.repeat(train))
    steps = epochs * len(train)
    first = min(len(train), steps // 3)
    for name, p in net.named_parameters():
        p.requires_grad_(p.ndim == 1 or name.startswith("fc"))
    phase(net, batches, first, [RATE / 10, RATE / 10, RATE], 0.99, 1 / 25)
    net.requires_grad_(True)
    phase(net, batches, steps - first, [RATE / 200, RATE / 20, RATE / 2], 0.3, 1 / 5)


def fit_head(net: nn.Module, train: DataLoader) -> None:
    """Gives the network a head: scikit-learn's logistic regression with C = 0.01, on standardised features."""
    features, labels = evaluate(net, train)
    mean, deviation = features.mean(0), features.std(0) + 1e-3
    features = (features - mean) / deviation
    net.reset_classifier(len(train.dataset.classes))
    optimizer = torch.optim.LBFGS(net.fc.parameters(), max_iter=200, line_search_fn="strong_wolfe")

    def objective() -> Tensor:
        optimizer.zero_grad()
        loss = F.cross_entropy(net.fc(features), labels) + net.fc.weight.square().sum() / (2 * 0.01 * len(labels))
        loss.backward()
        return loss

    optimizer.step(objective)
    with torch.no_grad():
        net.fc.weight /= deviation
        net.fc.bias -= net.fc.weight @ mean


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--data-dir", type=pathlib.Path, required=True)
    parser.add_argument("--weights", default="resnet18.a1_in1k", help="a ResNet of timm")
    parser.add_argument("--size", type=int, default=224)
    parser.add_argument("--epochs", type=int, default=5, help="of both phases")
    parser.add_argument("--head", action="store_true", help="train only the head")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--threads", type=int, default=1)
    a = parser.parse_args()
    torch.set_num_threads(a.threads)
    torch.manual_seed(a.seed)
    net = timm.create_model(a.weights, pretrained=True, num_classes=0).to(memory_format=LAST).eval()
    train = photos(a.data_dir / "train", a.size, training=not a.head)
    if a.head:
        fit_head(net, train)
    else:
        tune(net, train, a.epochs)
    test = a.data_dir / ("test" if (a.data_dir / "test").is_dir() else "val")
    logits, labels = evaluate(net, photos(test, a.size, training=False))
    print(json.dumps({"test_accuracy": (logits.argmax(1) == labels).double().mean().item()}))


if __name__ == "__main__":
    main()
