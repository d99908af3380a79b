"""Writes the golden cases of hard swish, hard sigmoid, squeeze-and-excitation and stochastic depth: what PyTorch and
torchvision compute in float64.

  ./python golden_gates.py ../../../nn/testdata"""
import json
import pathlib
import sys

import torch
from safetensors.torch import save_file
from torch import Tensor, nn
from torchvision.ops import SqueezeExcitation, StochasticDepth

SHAPE = (4, 19, 2, 3)
CORNERS = torch.tensor([-3.0, 3.0, 0.0])


def case(layer: nn.Module) -> dict[str, Tensor]:
    x, gy = 3 * torch.randn(SHAPE), torch.randn(SHAPE)
    x[0, :, 0] = CORNERS
    x[1, :, 0] = torch.nextafter(CORNERS, torch.zeros(3))
    x = x.double().requires_grad_()
    y = layer.double()(x)
    if y.shape != gy.shape:
        gy = torch.randn(y.shape)
    y.backward(gy.double())
    tensors = {"x": x, "gy": gy, "y": y, "gx": x.grad}
    for name, p in layer.named_parameters():
        tensors |= {f"param.{name}": p, f"grad.{name}": p.grad}
    return {name: t.detach().float().contiguous() for name, t in tensors.items()}


def layers() -> dict[str, nn.Module]:
    return {
        "act_hard_swish": nn.Hardswish(),
        "act_hard_sigmoid": nn.Hardsigmoid(),
        "squeeze_excite_silu": SqueezeExcitation(SHAPE[1], 5, nn.SiLU, nn.Sigmoid),
        "squeeze_excite_hard": SqueezeExcitation(SHAPE[1], 5, nn.ReLU, nn.Hardsigmoid),
        "stochastic_depth": StochasticDepth(0.4, "row"),
    }


if __name__ == "__main__":
    torch.manual_seed(1)
    for name, layer in layers().items():
        save_file(case(layer), pathlib.Path(sys.argv[1], f"{name}.safetensors"), {"meta": json.dumps({"op": name, "torch": torch.__version__})})
