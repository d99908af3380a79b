"""Repeats Convoy's default fine-tuning of a MobileNet or EfficientNet in PyTorch.

Each argument is the job.yaml of a run of `train --model NAME --resize N` on a folder with
train/CLASS and val/CLASS or test/CLASS. The weights, sizes, stages and rates come from that file,
and the random numbers are PyTorch's. It prints one line of JSON for each job.
"""

import argparse
import json
import pathlib
from collections.abc import Callable
from typing import Any

import timm
import torch
import torch.nn.functional as F
import yaml
from torch import Tensor, nn
from torchvision import datasets, transforms

# Convoy's networks have these rates, and only EfficientNet has stochastic depth.
DROPOUT, STOCHASTIC_DEPTH = 0.2, 0.2
BICUBIC = transforms.InterpolationMode.BICUBIC

Settings = dict[str, Any]


def photos(folder: pathlib.Path, *shape: object) -> Any:
    normalize = transforms.Normalize(timm.data.IMAGENET_DEFAULT_MEAN, timm.data.IMAGENET_DEFAULT_STD)
    return datasets.ImageFolder(folder, transforms.Compose([*shape, transforms.ToTensor(), normalize]))


def images(examples: Any, chosen: Tensor) -> Tensor:
    return torch.stack([examples[i][0] for i in chosen.tolist()]).to(memory_format=torch.channels_last)


def features(backbone: Any, examples: Any) -> Tensor:
    backbone.eval()
    with torch.no_grad():
        return torch.cat([backbone(images(examples, part)) for part in torch.arange(len(examples)).split(32)])


def by_depth(backbone: Any, first: float, last: float) -> list[Settings]:
    """Returns parameter groups whose factors grow geometrically with each convolution."""
    layers: list[list[Tensor]] = []
    for p in backbone.parameters():
        if p.ndim > 1:
            layers.append([])
        layers[-1].append(p)
    return [{"params": ps, "lr": first * (last / first) ** (i / (len(layers) - 1))} for i, ps in enumerate(layers)]


def train(
    job: Settings, stage: Settings, groups: list[Settings], logits: Callable[[Tensor], Tensor], labels: Tensor
) -> None:
    """Trains one stage. Each group's lr is a factor of the stage's rate."""
    o = job["optimizer"]
    batches = [b for _ in range(stage["epochs"]) for b in torch.randperm(len(labels)).split(job["batch"])]
    steps, warmup = len(batches), round(stage["warmup"] * len(batches))
    peak = float(o["lr"]) * stage.get("lr_factor", 1)
    optimizer = torch.optim.AdamW(groups, weight_decay=o["weight_decay"], fused=True)
    schedule = torch.optim.lr_scheduler.LambdaLR(
        optimizer, lambda n: peak * ((n + 1) / (warmup + 1) if n < warmup else (steps - n) / (steps - warmup))
    )
    for batch in batches:
        optimizer.zero_grad()
        F.cross_entropy(logits(batch), labels[batch]).backward()
        nn.utils.clip_grad_norm_([p for g in groups for p in g["params"]], o["clip_norm"])
        optimizer.step()
        schedule.step()


def repeat(job: Settings) -> Settings:
    torch.manual_seed(job["seed"])
    folder, size = pathlib.Path(job["data"]["dir"]), job["input"]["resize"]
    whole = transforms.Resize((size, size), BICUBIC)
    augmented = photos(folder / "train", whole, transforms.RandomHorizontalFlip())
    labels = torch.tensor(augmented.targets)
    name = job["model"]["weights"].removeprefix("timm/").partition("@")[0]
    depth = STOCHASTIC_DEPTH if name.startswith("efficientnet") else 0
    backbone = timm.create_model(name, pretrained=True, num_classes=0, drop_path_rate=depth)
    backbone.to(memory_format=torch.channels_last)

    cached = features(backbone, photos(folder / "train", whole))
    head = nn.Linear(cached.shape[1], len(augmented.classes))
    nn.init.normal_(head.weight, std=0.01)
    nn.init.zeros_(head.bias)
    probe, tuning = job["stages"]
    groups = [{"params": list(head.parameters()), "lr": 1.0}]
    train(job, probe, groups, lambda b: head(F.dropout(cached[b], DROPOUT)), labels)

    for module in backbone.modules():
        module.training = not isinstance(module, nn.BatchNorm2d)
    groups = [{"params": list(head.parameters()), "lr": 1.0}, *by_depth(backbone, *tuning["backbone_lr_factor"])]
    tuning["epochs"] = job["epochs"] - probe["epochs"]
    train(job, tuning, groups, lambda b: head(F.dropout(backbone(images(augmented, b)), DROPOUT)), labels)

    test = photos(folder / ("test" if (folder / "test").is_dir() else "val"), whole)
    logits, labels = head(features(backbone, test)), torch.tensor(test.targets)
    accuracy = (logits.argmax(1) == labels).double().mean()
    return {"test_accuracy": accuracy.item(), "test_loss": F.cross_entropy(logits, labels).item()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("jobs", type=pathlib.Path, nargs="+")
    parser.add_argument("--threads", type=int, default=1)
    a = parser.parse_args()
    torch.set_num_threads(a.threads)
    torch.set_flush_denormal(True)
    for path in a.jobs:
        print(json.dumps({"job": str(path), **repeat(yaml.safe_load(path.read_text()))}), flush=True)


if __name__ == "__main__":
    main()
