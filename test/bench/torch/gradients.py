"""Writes the gradient that PyTorch computes with published weights for a few photos, in three precisions.

  gradients.py --model resnet18 --weights timm/resnet18.a1_in1k DIR

DIR/photos.json lists the photos. Photo i of the batch has the label i, and the loss is the sum. It writes the folder
DIR/MODEL-gradients, which has

  images.f32            the batch, [N][3][224][224]
  weights.safetensors   the state_dict
  float64.safetensors, float32.safetensors, bfloat16.safetensors
                        the same, with the gradient in place of each parameter; bfloat16 is autocast"""

import argparse
import copy
from pathlib import Path
from typing import Any

import cached
import numpy as np
import torch
from PIL import Image, ImageOps
from safetensors.torch import save_file

EXAMPLES, SIDE = 4, 224
MEAN, DEVIATION = (0.485, 0.456, 0.406), (0.229, 0.224, 0.225)  # ImageNet's


def network(weights: str) -> Any:
    """A backbone without a classifier gets a random one."""
    if weights.startswith("timm/"):
        import timm

        return timm.create_model("hf-hub:" + weights, pretrained=True)
    import transformers

    transformers.logging.set_verbosity_error()
    return transformers.AutoModelForImageClassification.from_pretrained(weights, num_labels=EXAMPLES)


def gradient(net: Any, images: torch.Tensor, precision: str) -> dict[str, torch.Tensor]:
    stored = torch.float64 if precision == "float64" else torch.float32
    net = copy.deepcopy(net).to(stored).train()
    with torch.autocast("cpu", torch.bfloat16, enabled=precision == "bfloat16"):
        out = net(images.to(stored))
        loss = torch.nn.functional.cross_entropy(
            getattr(out, "logits", out), torch.arange(len(images)), reduction="sum"
        )
    loss.backward()
    return {name: p.grad.float().contiguous() for name, p in net.named_parameters() if p.grad is not None}


def write(weights: str, photos: list[str], folder: Path) -> None:
    folder.mkdir(exist_ok=True)
    pixels = np.stack([np.asarray(ImageOps.fit(Image.open(path).convert("RGB"), (SIDE, SIDE))) for path in photos])
    images = np.ascontiguousarray(((pixels / 255 - MEAN) / DEVIATION).transpose(0, 3, 1, 2), np.float32)
    net = network(weights)
    images.tofile(folder / "images.f32")
    save_file(net.state_dict(), folder / "weights.safetensors")
    for precision in ("float64", "float32", "bfloat16"):
        tensors = net.state_dict() | gradient(net, torch.from_numpy(images), precision)
        save_file(tensors, folder / f"{precision}.safetensors")


def main() -> None:
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("dir", type=Path)
    ap.add_argument("--model", required=True)
    ap.add_argument("--weights", required=True, help="ORG/NAME on Hugging Face")
    ap.add_argument("--threads", type=int, default=1)
    a = ap.parse_args()
    torch.set_num_threads(a.threads)
    torch.manual_seed(1)
    cached.file(a.dir / f"{a.model}-gradients", lambda to: write(a.weights, cached.photos(a.dir, EXAMPLES), to))


if __name__ == "__main__":
    main()
