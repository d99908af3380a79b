"""Times three whole training scripts, with their own loop and with convoy.train. It needs the Python package.

./python whole_scripts.py [--mnist DIR] [--cifar DIR] [--flowers DIR] [--turns N]

Each run is a process of its own, so its time includes the imports, reading the data, and the last evaluation.
--mnist has MNIST/raw as torchvision stores it. The others have train/CLASS, and test/CLASS or val/CLASS."""

import argparse
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import torch
from torch import nn, optim
from torch.utils.data import DataLoader
from torchvision import datasets, models
from torchvision import transforms as T


class Script(NamedTuple):
    net: Any
    train: Any
    test: Any
    optimizer: Any
    scheduler: Any
    loss: Any
    epochs: int


def mnist(folder: Path) -> Script:
    """Has the network and the recipe of PyTorch's MNIST example."""
    transform = T.Compose([T.ToTensor(), T.Normalize([0.1307], [0.3081])])
    train = DataLoader(datasets.MNIST(folder, True, transform), 64, shuffle=True)
    test = DataLoader(datasets.MNIST(folder, False, transform), 1000)
    body = nn.Conv2d(1, 32, 3), nn.ReLU(), nn.Conv2d(32, 64, 3), nn.ReLU(), nn.MaxPool2d(2), nn.Dropout(0.25)
    head = nn.Flatten(), nn.Linear(9216, 128), nn.ReLU(), nn.Dropout(0.5), nn.Linear(128, 10), nn.LogSoftmax(1)
    net = nn.Sequential(*body, *head)
    optimizer = optim.Adadelta(net.parameters())
    return Script(net, train, test, optimizer, optim.lr_scheduler.StepLR(optimizer, 1, 0.7), nn.NLLLoss(), 5)


def cifar(folder: Path) -> Script:
    """Trains six convolutions with batch normalisation, crops and flips, on one cycle of SGD."""
    normalise = [T.ToTensor(), T.Normalize([0.4914, 0.4822, 0.4465], [0.247, 0.243, 0.262])]
    augment = T.Compose([T.RandomCrop(32, 4), T.RandomHorizontalFlip(), *normalise])
    train = DataLoader(datasets.ImageFolder(folder / "train", augment), 128, shuffle=True, num_workers=2)
    test = DataLoader(datasets.ImageFolder(folder / "test", T.Compose(normalise)), 256, num_workers=2)

    def block(inputs: int, outputs: int) -> Any:
        first = nn.Conv2d(inputs, outputs, 3, padding=1, bias=False), nn.BatchNorm2d(outputs), nn.ReLU(True)
        second = nn.Conv2d(outputs, outputs, 3, padding=1, bias=False), nn.BatchNorm2d(outputs), nn.ReLU(True)
        return nn.Sequential(*first, *second, nn.MaxPool2d(2))

    net = nn.Sequential(block(3, 32), block(32, 64), block(64, 128), nn.Flatten(), nn.Linear(2048, 10))
    optimizer, epochs = optim.SGD(net.parameters(), momentum=0.9, weight_decay=5e-4, nesterov=True), 2
    scheduler = optim.lr_scheduler.OneCycleLR(optimizer, 0.05, epochs * len(train))
    return Script(net, train, test, optimizer, scheduler, nn.CrossEntropyLoss(), epochs)


def flowers(folder: Path) -> Script:
    """Fine-tunes all of ResNet-18 at 224 pixels, with the transforms of PyTorch's tutorial on transfer learning."""
    from huggingface_hub import hf_hub_download
    from safetensors.torch import load_file

    normalise = [T.ToTensor(), T.Normalize([0.485, 0.456, 0.406], [0.229, 0.224, 0.225])]
    augment = T.Compose([T.RandomResizedCrop(224), T.RandomHorizontalFlip(), *normalise])
    centre = T.Compose([T.Resize(256), T.CenterCrop(224), *normalise])
    train = DataLoader(datasets.ImageFolder(folder / "train", augment), 32, shuffle=True, num_workers=2)
    test = DataLoader(datasets.ImageFolder(folder / "val", centre), 32, num_workers=2)
    net = models.resnet18()
    net.load_state_dict(load_file(hf_hub_download("timm/resnet18.tv_in1k", "model.safetensors")))
    net.fc = nn.Linear(512, 5)
    optimizer = optim.SGD(net.parameters(), 0.001, 0.9)
    return Script(net, train, test, optimizer, optim.lr_scheduler.StepLR(optimizer, 7), nn.CrossEntropyLoss(), 5)


SCRIPTS: dict[str, Callable[[Path], Script]] = {"mnist": mnist, "cifar": cifar, "flowers": flowers}


def accuracy(s: Script) -> float:
    s.net.eval()
    with torch.no_grad():
        return sum(int((s.net(x).argmax(1) == y).sum()) for x, y in s.test) / len(s.test.dataset)


def own_loop(s: Script) -> float:
    by_step = isinstance(s.scheduler, optim.lr_scheduler.OneCycleLR)
    for _ in range(s.epochs):
        s.net.train()
        for x, y in s.train:
            s.optimizer.zero_grad()
            s.loss(s.net(x), y).backward()
            s.optimizer.step()
            if by_step:
                s.scheduler.step()
        if not by_step:
            s.scheduler.step()
        reached = accuracy(s)
    return reached


def with_convoy(s: Script) -> float:
    import convoy

    with tempfile.TemporaryDirectory() as folder:
        objects = {"optimizer": s.optimizer, "schedule": s.scheduler, "loss": s.loss, "epochs": s.epochs}
        flags = {"out": Path(folder, "run"), "seed": torch.initial_seed()}
        run = convoy.train(model=s.net, data={"train": s.train, "test": s.test}, **objects, **flags)
        s.net.load_state_dict(run.state_dict())
        reached = accuracy(s)
        print(f"Convoy printed {run.test_accuracy:.2%}, and the script finds {reached:.2%}", file=sys.stderr)
    return reached


LOOPS = {"PyTorch": own_loop, "Convoy": with_convoy}


def timed(name: str, folder: Path, loop: str, seed: int) -> tuple[float, float]:
    """Returns the seconds and the accuracy of a new process."""
    start = time.perf_counter()
    words = [sys.executable, __file__, f"--{name}={folder}", f"--only={loop}", f"--seed={seed}"]
    printed = subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout
    return time.perf_counter() - start, float(printed.split()[-1])


def compare(name: str, folder: Path, seeds: range) -> None:
    ratios = []
    for seed in seeds:
        (theirs, their_accuracy), (ours, our_accuracy) = (timed(name, folder, loop, seed) for loop in LOOPS)
        ratios.append(ours / theirs)
        cells = f"{theirs:.0f} | {ours:.0f} | {ratios[-1]:.2f} | {their_accuracy:.2%} | {our_accuracy:.2%}"
        print(f"| {name} | {seed} | {cells} |", flush=True)
    print(f"{name}: {statistics.median(ratios):.2f} of PyTorch's time ({min(ratios):.2f}–{max(ratios):.2f})")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    for name in SCRIPTS:
        parser.add_argument(f"--{name}", type=Path, metavar="DIR")
    parser.add_argument("--turns", type=int, default=3, help="each takes the next seed")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", choices=LOOPS, help="trains once in this process, and prints the accuracy")
    args = parser.parse_args()
    for name in (name for name in SCRIPTS if getattr(args, name)):
        if args.only:
            torch.manual_seed(args.seed)
            print(LOOPS[args.only](SCRIPTS[name](getattr(args, name))))
        else:
            compare(name, getattr(args, name), range(args.seed, args.seed + args.turns))
