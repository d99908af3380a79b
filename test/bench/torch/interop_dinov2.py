"""Compares published DINOv2 weights in Convoy and in Transformers.

features: what `model embed` gives an image's file, the class token and the mean of the patches, at two sizes. Transformers
prepares the image with Pillow. Prints the largest difference, also relative to the range of a photo's features.

  interop_dinov2.py features --coordinator bin/coordinator [--photos FILE.jpg ...] [--model dinov2-base]

gradients: writes a case as interop_timm.py does, with a random classifier, for TestAgainstTransformers of package weights.

  interop_dinov2.py gradients DIR [--model dinov2-base]"""
import argparse
import pathlib
import subprocess
import sys
import tempfile

import numpy
import torch
import transformers
from PIL import Image
from safetensors.torch import save_file
from torch.nn import functional as F

from interop_published import EQUAL_PIXELS, drawn

CLASSES = 3
SIZES = {224: 256, 154: 176}  # the side of the crop: that of the resized photo


def network(model: str) -> transformers.Dinov2ForImageClassification:
    return transformers.Dinov2ForImageClassification.from_pretrained("facebook/" + model, num_labels=CLASSES).eval()


@torch.no_grad()
def features(coordinator: str, model: str, photos: list[pathlib.Path] | None, folder: pathlib.Path) -> None:
    net, photos, name, failed = network(model), photos or drawn(folder), "facebook/" + model, []
    for side, resized in SIZES.items():
        processor = transformers.AutoImageProcessor.from_pretrained(name, backend="pil", size={"shortest_edge": resized}, crop_size=side)
        tokens = net.dinov2(**processor([Image.open(p) for p in photos], return_tensors="pt")).last_hidden_state
        want = torch.cat([tokens[:, 0], tokens[:, 1:].mean(1)], 1).numpy()
        out, size = folder / f"{side}.npy", ["--set", f"input.resize={side}"] * (side != 224)
        done = subprocess.run([coordinator, "model", "embed", model, *photos, *size, "--threads", "1", "-o", out], capture_output=True, text=True)
        if done.returncode:
            sys.exit(done.stderr)
        difference = abs(numpy.load(out) - want).max(1)
        relative = (difference / numpy.ptp(want, 1)).max()
        print(f"{name} at {side} px, {len(photos)} photos: features {difference.max():.1e}  of their range {relative:.1e}", flush=True)
        if not relative < EQUAL_PIXELS:
            failed.append(f"{side} px")
    if failed:
        sys.exit("failed: " + ", ".join(failed))


def gradients(model: str, folder: pathlib.Path) -> None:
    """The results are computed in float64. The images are not square."""
    net, paths = network(model), drawn(folder)[:2]
    processor = transformers.AutoImageProcessor.from_pretrained("facebook/" + model, backend="pil", crop_size={"height": 224, "width": 168})
    images = processor([Image.open(p) for p in paths], return_tensors="pt").pixel_values
    save_file(net.state_dict(), folder / "weights.safetensors")
    logits = net.double()(images.double()).logits
    save_file({"images": images, "logits": logits.detach().float()}, folder / "batch.safetensors")
    F.cross_entropy(logits, torch.arange(len(images)), reduction="sum").backward()
    save_file({name: p.grad.float().contiguous() for name, p in net.named_parameters() if p.grad is not None}, folder / "gradients.safetensors")


def main() -> None:
    ap = argparse.ArgumentParser()
    ap.add_argument("what", choices=["features", "gradients"])
    ap.add_argument("dir", type=pathlib.Path, nargs="?", default=".")
    ap.add_argument("--coordinator", default="coordinator")
    ap.add_argument("--photos", nargs="+", type=pathlib.Path, help="instead of drawn ones")
    ap.add_argument("--model", default="dinov2-small")
    a = ap.parse_args()
    torch.set_num_threads(1)
    torch.manual_seed(1)
    transformers.logging.disable_progress_bar()
    transformers.logging.set_verbosity_error()  # the classifier is new
    if a.what == "gradients":
        gradients(a.model, a.dir)
        return
    with tempfile.TemporaryDirectory() as temporary:
        features(a.coordinator, a.model, a.photos, pathlib.Path(temporary))


if __name__ == "__main__":
    main()
