"""Writes the golden cases of branches, slices, shuffles, gates and channel dropout: what PyTorch computes in float64.

./python golden_channels.py ../../../nn/testdata"""

import json
import pathlib
import sys
from typing import Any

import torch
from golden_gates import SHAPE, case
from safetensors.torch import save_file
from torch import nn


def around(layer: Any, forward: Any) -> Any:
    module = nn.ModuleDict({"f": layer})
    module.forward = lambda x: forward(x, layer)
    return module


def layers() -> dict[str, Any]:
    c = SHAPE[1]
    return {
        "shuffled_branches": around(
            nn.Conv2d(c - 7, 11, 1), lambda x, f: torch.channel_shuffle(torch.cat([x[:, :9], f(x[:, 7:])], 1), 2)
        ),
        "gate_of_values": around(nn.Conv2d(c, c, 1), lambda x, f: (x + 0.5) * f(x).sigmoid()),
        "gate_of_pixels": around(nn.Conv2d(c, 1, 1), lambda x, f: x * f(x)),
        "gate_of_channels": around(
            nn.Conv2d(1, 1, (1, 3), padding=(0, 1)),
            lambda x, f: x * f(x.mean((2, 3)).view(-1, 1, 1, c)).view(-1, c, 1, 1),
        ),
        "channel_dropout": around(nn.Dropout2d(0.4), lambda x, f: f(x[:, :2])),
    }


if __name__ == "__main__":
    torch.manual_seed(1)
    for name, layer in layers().items():
        about = {"meta": json.dumps({"op": name, "torch": torch.__version__})}
        save_file(case(layer), pathlib.Path(sys.argv[1], f"{name}.safetensors"), about)
