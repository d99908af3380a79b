"""Writes the golden case of local_steps: an epoch of two rounds by two replicas, in float64.

  ./python golden_rounds.py ../../../internal/cluster/compute/testdata/rounds.json"""
import copy
import json
import math
import sys
from collections.abc import Callable, Iterator
from typing import Any

import torch
from torch import nn

EXAMPLES, BATCH, REPLICAS, LOCAL_STEPS = 45, 8, 2, 3
STEPS = math.ceil(EXAMPLES / BATCH)
Inner = Callable[[Iterator[nn.Parameter]], torch.optim.Optimizer]

torch.manual_seed(1)
pixels, labels = torch.randint(256, (EXAMPLES, 1, 4, 4)), torch.randint(3, (EXAMPLES,))
initial = nn.Sequential(
    nn.Conv2d(1, 4, 3, padding=1, bias=False), nn.BatchNorm2d(4), nn.ReLU(), nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(4, 3),
).double()


def tensors(net: nn.Module) -> dict[str, torch.Tensor]:
    return {name: t for name, t in net.state_dict(keep_vars=True).items() if t.is_floating_point()}


def values(net: nn.Module) -> dict[str, list[float]]:
    return {name: [float(f"{v:.9g}") for v in t.flatten().tolist()] for name, t in tensors(net).items()}


def parts(whole: range, n: int) -> list[range]:
    return [whole[i * len(whole) // n:(i + 1) * len(whole) // n] for i in range(n)]


def local_steps(replica: nn.Module, inner: Inner, clip_norm: float, first: int, examples: range) -> float:
    """Trains with a new optimizer from step first of a cosine schedule, and returns the sum of the losses."""
    optimizer, total = inner(replica.parameters()), 0.0
    for step, batch in enumerate(parts(examples, LOCAL_STEPS), first):
        optimizer.param_groups[0]["lr"] = optimizer.defaults["lr"] * (1 + math.cos(math.pi * step / STEPS)) / 2
        optimizer.zero_grad()
        loss = nn.functional.cross_entropy(replica(pixels[list(batch)].double() / 255), labels[list(batch)])
        loss.backward()
        nn.utils.clip_grad_norm_(replica.parameters(), clip_norm)
        optimizer.step()
        total += loss.item() * len(batch)
    return total


def case(optimizer: str, inner: Inner, clip_norm: float = math.inf) -> dict[str, Any]:
    net, rounds = copy.deepcopy(initial), []
    outer = torch.optim.SGD(net.parameters(), lr=0.8, momentum=0.6, nesterov=True)
    for first in range(0, STEPS, LOCAL_STEPS):
        examples = range(EXAMPLES)[first * BATCH:(first + LOCAL_STEPS) * BATCH]
        mean, loss = {name: torch.zeros_like(t) for name, t in tensors(net).items()}, 0.0
        for share in parts(examples, REPLICAS):
            replica = copy.deepcopy(net)
            loss += local_steps(replica, inner, clip_norm, first, share)
            for name, t in tensors(replica).items():
                mean[name] += t.detach() * len(share) / len(examples)
        for name, t in tensors(net).items():
            if t.requires_grad:
                t.grad = t.detach() - mean[name]
            else:
                t.copy_(mean[name])
        outer.step()
        rounds.append({"loss": loss / len(examples), "state": values(net)})
    return {"optimizer": optimizer, "rounds": rounds}


with open(sys.argv[1], "w") as f:
    json.dump({
        "pixels": pixels.flatten(1).tolist(), "labels": labels.tolist(), "initial": values(initial),
        "cases": [
            case("{lr: 0.3, momentum: 0.9, nesterov: true, weight_decay: 0.01, clip_norm: 0.4}",
                 lambda p: torch.optim.SGD(p, lr=0.3, momentum=0.9, nesterov=True, weight_decay=0.01), clip_norm=0.4),
            case("{type: adamw, lr: 0.05, weight_decay: 0.1}", lambda p: torch.optim.AdamW(p, lr=0.05, weight_decay=0.1)),
        ],
    }, f, separators=(",", ":"))
    f.write("\n")
