"""Writes the golden case of layer normalisation and layer scale: what timm computes in float64 for the small ConvNeXt that
SmallConvNeXt in models/zoo/export_test.go builds.

  ./python golden_convnext.py ../../models/zoo/testdata/model_convnext.safetensors"""
import json
import sys

import torch
from safetensors.torch import save_file
from timm.models.convnext import ConvNeXt
from torch import Tensor
from torch.nn import functional as F

SGD = {"lr": 0.01, "momentum": 0.9, "weight_decay": 0.0, "nesterov": False}


def network() -> ConvNeXt:
    """The first two stages, with their own values in all tensors."""
    net = ConvNeXt(num_classes=4, depths=(1, 1, 1, 1), dims=(9, 18, 18, 18))
    net.stages = net.stages[:2]
    for name, p in net.named_parameters():
        if p.dim() > 1:
            torch.nn.init.kaiming_uniform_(p, nonlinearity="linear")
        else:
            torch.nn.init.uniform_(p, *((-0.2, 0.2) if name.endswith("bias") else (0.5, 1)))
    return net


def case() -> dict[str, Tensor]:
    torch.manual_seed(1)
    net, x, labels = network().double(), torch.randn(4, 3, 17, 24).double(), torch.arange(4)
    tensors = {"x": x, "logits": net(x)} | {f"param.{name}": p.clone() for name, p in net.named_parameters()}
    optimizer, losses = torch.optim.SGD(net.parameters(), **SGD), []
    for step in range(3):
        optimizer.zero_grad()
        losses.append(F.cross_entropy(net(x), labels))
        losses[-1].backward()
        if step == 0:
            tensors |= {f"grad.{name}": p.grad.clone() for name, p in net.named_parameters()}
        optimizer.step()
    losses.append(F.cross_entropy(net(x), labels))
    tensors |= {f"after3.{name}": p for name, p in net.named_parameters()}
    tensors |= {"loss": losses[0][None], "losses": torch.stack(losses)}
    return {name: t.detach().float().contiguous() for name, t in tensors.items()} | {"labels": labels}


if __name__ == "__main__":
    save_file(case(), sys.argv[1], {"meta": json.dumps({"op": "model", "sgd": SGD, "torch": torch.__version__})})
