"""Writes what timm's and torchvision's networks compute with random weights, for TestAgainstTimm of package weights.
Each case is a folder, MODEL/LIBRARY, with three files:

  weights.safetensors    the state_dict, with running statistics that differ from those of the images
  gradients.safetensors  the same, with the gradient of the summed training loss in place of each parameter; only timm
  batch.safetensors      the images and their logits in evaluation; image i has the label i modulo the classes

  interop_timm.py DIR [MODEL ...]"""
import argparse
import pathlib

import timm
import torch
import torchvision
from safetensors.torch import save_file
from torch import nn
from torch.nn import functional as F

CLASSES, EXAMPLES, SIDE = 10, 6, 72  # the last maps have 3×3 pixels, and some before them odd sides

# Convoy's model: its names in timm and in torchvision
MODELS: dict[str, tuple[str, str | None]] = {
    "mobilenet-v3-small": ("mobilenetv3_small_100", "mobilenet_v3_small"),
    "mobilenet-v3-large": ("mobilenetv3_large_100", "mobilenet_v3_large"),
    "efficientnet-b0": ("efficientnet_b0", "efficientnet_b0"),
    "convnext-atto": ("convnext_atto", None),
    "convnext-tiny": ("convnext_tiny", "convnext_tiny"),
    "mobilenet-v4-small": ("mobilenetv4_conv_small", None),
    "mobilenet-v4-medium": ("mobilenetv4_conv_medium", None),
}


def pictures() -> torch.Tensor:
    coarse = F.interpolate(torch.randn(EXAMPLES, 3, 3, 3), SIDE, mode="bilinear")
    return coarse + 0.5 * torch.randn_like(coarse)


def set_momentum(net: nn.Module, momentum: float) -> None:
    for m in net.modules():
        if isinstance(m, nn.BatchNorm2d):
            m.momentum = momentum


@torch.no_grad()
def randomise(net: nn.Module) -> None:
    """Gives each tensor its own values, with which the logits depend on every layer and on the image."""
    for name, p in net.named_parameters():
        if p.squeeze().dim() > 1:
            nn.init.kaiming_uniform_(p)
        elif name.endswith("bias"):
            p.uniform_(-0.2, 0.2)
        else:
            p.uniform_(0.5, 1)
    set_momentum(net, 0.9)
    net.train()(pictures())
    set_momentum(net, 0)


@torch.no_grad()
def avoid_bends(net: nn.Module, images: torch.Tensor) -> None:
    """Moves each bias a little, so that no value of its channel lies near a bend of ReLU, hard swish or hard sigmoid
    in training. Among millions of values some would round to the other side, and one changes gradients by 1 %."""
    def move(m: nn.Module, inputs: tuple[torch.Tensor]) -> None:
        plain = nn.BatchNorm2d if isinstance(m, nn.BatchNorm2d) else nn.Conv2d  # timm's include the activation
        z, shifts = plain.forward(m, inputs[0]), torch.linspace(-0.05, 0.05, 16)
        sizes = ((z + shift).abs() for shift in shifts)
        margins = torch.stack([torch.minimum(size, (size - 3).abs()).amin((0, 2, 3)) for size in sizes])
        m.bias += shifts[margins.argmax(0)]

    layers = [m for m in net.modules() if isinstance(m, (nn.BatchNorm2d, nn.Conv2d)) and m.bias is not None]
    hooks = [m.register_forward_pre_hook(move) for m in layers]
    net.train()(images)
    for hook in hooks:
        hook.remove()


def write(net: nn.Module, folder: pathlib.Path, gradients: bool) -> None:
    """The results are computed in float64."""
    folder.mkdir(parents=True)
    randomise(net)
    images = pictures()
    if gradients:
        avoid_bends(net, images)
    state = {name: t.clone() for name, t in net.state_dict().items()}
    save_file(state, folder / "weights.safetensors")
    logits = net.double().eval()(images.double())
    save_file({"images": images, "logits": logits.detach().float()}, folder / "batch.safetensors")
    if gradients:
        F.cross_entropy(net.train()(images.double()), torch.arange(EXAMPLES) % CLASSES, reduction="sum").backward()
        save_file(state | {name: p.grad.float().contiguous() for name, p in net.named_parameters()}, folder / "gradients.safetensors")


def main() -> None:
    ap = argparse.ArgumentParser()
    ap.add_argument("dir", type=pathlib.Path)
    ap.add_argument("models", nargs="*", default=list(MODELS))
    a = ap.parse_args()
    if unknown := set(a.models) - set(MODELS):
        ap.error(f"no model {', '.join(unknown)}: the models are {', '.join(MODELS)}")
    torch.set_num_threads(1)
    for model in a.models:
        of_timm, of_torchvision = MODELS[model]
        torch.manual_seed(1)
        write(timm.create_model(of_timm, num_classes=CLASSES), a.dir / model / "timm", True)
        if of_torchvision:
            write(torchvision.models.get_model(of_torchvision, num_classes=CLASSES), a.dir / model / "torchvision", False)


if __name__ == "__main__":
    main()
