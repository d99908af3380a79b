"""Measures what a PyTorch script pays for Convoy's confirmation, epoch loop and stored draws.

./python script_costs.py confirmation
./python script_costs.py loop [--images N]
./python script_costs.py draws --cifar DIR

It needs the Python package. --cifar has train/CLASS and test/CLASS."""

import argparse
import random
import statistics
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import nn, optim
from torch.utils.data import DataLoader, Dataset, TensorDataset
from torchvision import datasets, models

import convoy
from convoy._torch import conversion

TURNS = 3


def spread(values: Sequence[float], digits: int = 2) -> str:
    return f"{statistics.median(values):.{digits}f} ({min(values):.{digits}f}–{max(values):.{digits}f})"


def small_network() -> Any:
    def block(inputs: int, outputs: int) -> Any:
        return nn.Sequential(nn.Conv2d(inputs, outputs, 3, padding=1), nn.ReLU(), nn.MaxPool2d(2))

    return nn.Sequential(block(3, 32), block(32, 64), block(64, 64), nn.Flatten(), nn.Linear(1024, 10))


def noise(count: int, side: int, batch: int) -> Any:
    images = torch.randint(0, 256, (count, 3, side, side), generator=torch.Generator().manual_seed(1)) / 255
    return DataLoader(TensorDataset(images, torch.arange(count) % 10), batch, shuffle=True)


def objects(net: Any, train: Any, test: Any, folder: str) -> dict[str, Any]:
    data, optimizer = {"train": train, "test": test}, optim.Adam(net.parameters())
    flags = {"out": Path(folder, "run"), "no_progress": True}
    return {"model": net, "data": data, "optimizer": optimizer, "loss": nn.CrossEntropyLoss(), **flags}


def own_epoch(net: Any, loader: Any, optimizer: Any) -> None:
    for x, y in loader:
        optimizer.zero_grad()
        nn.functional.cross_entropy(net(x), y).backward()
        optimizer.step()


def seconds(work: Callable[..., object], *arguments: Any) -> float:
    start = time.perf_counter()
    work(*arguments)
    return time.perf_counter() - start


def confirmation(_: argparse.Namespace) -> None:
    """Prints the time of the confirmation, and its ratio to one of PyTorch's steps."""
    confirm, times = vars(conversion)["confirm"], []
    vars(conversion)["confirm"] = lambda *arguments: times.append(seconds(confirm, *arguments))
    cases: list[tuple[str, Callable[[], Any], int, int]] = [
        ("three convolutions", small_network, 32, 128),
        ("ResNet-18", lambda: models.resnet18(num_classes=10), 224, 32),
        ("MobileNetV3", lambda: models.mobilenet_v3_large(num_classes=10), 224, 32),
    ]
    for name, build, side, batch in cases:
        loader, steps = noise(batch, side, batch), []
        times.clear()
        for _turn in range(TURNS):
            optimizer = optim.Adam((net := build()).parameters())
            own_epoch(net, loader, optimizer)
            steps.append(seconds(own_epoch, net, loader, optimizer))
            with tempfile.TemporaryDirectory() as folder:
                convoy.train(**objects(build(), loader, noise(10, side, batch), folder), epochs=1)
        ratios = [ours / step for ours, step in zip(times, steps, strict=True)]
        print(f"| {name}, {batch} × {side} pixels | {spread(times)} s | {spread(ratios)} steps |", flush=True)


def loop(args: argparse.Namespace) -> None:
    """Alternates one call and a loop that decides nothing, with ResNet-18 and three epochs."""
    train, test = noise(args.images, 112, 32), noise(32, 112, 32)
    digests = set()

    def one_call(keywords: dict[str, Any]) -> None:
        digests.add(convoy.train(**keywords, epochs=3).digest)

    def in_loop(keywords: dict[str, Any]) -> None:
        for _ in (epochs := convoy.epochs(**keywords, epochs=3)):
            pass
        digests.add(epochs.run.digest)

    def timed(way: Callable[[dict[str, Any]], None]) -> float:
        torch.manual_seed(1)
        with tempfile.TemporaryDirectory() as folder:
            return seconds(way, objects(models.resnet18(num_classes=10), train, test, folder))

    convoy.summary(small_network(), resize=32)  # the first translation imports much of PyTorch
    pairs = [(timed(one_call), timed(in_loop)) for _ in range(TURNS)]
    print(f"one call: {spread([call for call, _ in pairs], 1)} s, and {len(digests)} digest")
    print(f"loop ÷ one call: {spread([own / call for call, own in pairs], 3)}")


class OwnAugmentation(Dataset):  # type: ignore[misc]
    """Shifts and flips its images with NumPy, which has no translation."""

    def __init__(self, images: Any, labels: Sequence[int], augments: bool) -> None:
        self.images, self.labels, self.augments = images, labels, augments

    def __len__(self) -> int:
        return len(self.labels)

    def __getitem__(self, k: int) -> tuple[Any, int]:
        image = self.images[k]
        if self.augments:
            top, left = np.random.randint(9, size=2)
            image = np.pad(image, [(4, 4), (4, 4), (0, 0)], "reflect")[top : top + 32, left : left + 32]
            image = image[:, ::-1] if random.random() < 0.5 else image
        return torch.from_numpy(image.copy()).permute(2, 0, 1) / 127.5 - 1, self.labels[k]


def draws(args: argparse.Namespace) -> None:
    """Prints the test accuracies after 16 epochs on 5,000 images, for seeds 1 to 3."""

    def loader(split: str) -> Any:
        folder = datasets.ImageFolder(args.cifar / split)
        images, labels = zip(*(folder[k] for k in range(0, len(folder), len(folder) // 5000)), strict=True)
        return DataLoader(OwnAugmentation(np.stack(images), labels, split == "train"), 64, shuffle=split == "train")

    def accuracy(seed: int, stored: int) -> float:
        """Takes the own loop if nothing is stored."""
        for seeding in random.seed, np.random.seed, torch.manual_seed:
            seeding(seed)
        with tempfile.TemporaryDirectory() as folder:
            script = objects(net := small_network(), train, test, folder)
            schedule = optim.lr_scheduler.CosineAnnealingLR(script["optimizer"], 16)
            if stored:
                run = convoy.train(**script, schedule=schedule, epochs=16, seed=seed, draws=stored)
                net.load_state_dict(run.state_dict())
            for _ in range(0 if stored else 16):
                own_epoch(net, train, script["optimizer"])
                schedule.step()
        with torch.no_grad():
            return 100 * sum(int((net(x).argmax(1) == y).sum()) for x, y in test) / len(test.dataset)

    train, test = loader("train"), loader("test")
    for stored in 0, 16, 4:
        found = [accuracy(seed, stored) for seed in range(1, TURNS + 1)]
        cells = ", ".join(f"{value:.1f}" for value in found)
        print(f"| {f'{stored} draws' if stored else 'own loop'} | {cells} | {statistics.mean(found):.1f} |", flush=True)


if __name__ == "__main__":
    measurements = {measure.__name__: measure for measure in (confirmation, loop, draws)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("measurement", choices=measurements)
    parser.add_argument("--images", type=int, default=4400, help="of the loop; an epoch should take about 30 s")
    parser.add_argument("--cifar", type=Path, metavar="DIR")
    arguments = parser.parse_args()
    measurements[arguments.measurement](arguments)
