"""Compares the 1000 logits that published weights give an image's file in `model predict` with those of timm and
Transformers, each with its own preparation. Every photo is also saved as PNG, which has the pixels of Pillow's JPEG
decoder. Prints the largest difference, also relative to the range of a photo's logits, and for how many photos the class is the same.

  interop_published.py --coordinator bin/coordinator [--photos FILE.jpg ...] [--weights ORG/NAME ...]"""
import argparse
import json
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Callable

import numpy
import timm
import torch
import transformers
from PIL import Image

WEIGHTS = ["timm/resnet18.a1_in1k", "timm/resnet50.a1_in1k", "microsoft/resnet-50"]
SIZES = [(500, 333), (333, 500), (320, 240), (241, 239), (180, 150), (1201, 403)]
# With equal pixels only the order of sums differs. torchvision rounds resized pixels differently from Pillow.
EQUAL_PIXELS, ROUNDED_PIXELS = 1e-4, 0.05

Prepare = Callable[[Image.Image], torch.Tensor]


def drawn(folder: pathlib.Path) -> list[pathlib.Path]:
    """Writes clouds with details of all sizes, as photos have them."""
    random, paths = numpy.random.default_rng(1), []
    for size in SIZES:
        layers = [Image.fromarray(random.integers(0, 256, (n, n, 3), "u1")).resize(size, Image.BICUBIC) for n in (3, 9, 27, 81)]
        paths.append(folder / ("%dx%d.jpg" % size))
        Image.fromarray(numpy.average(layers, 0, (4, 3, 2, 1)).astype("u1")).save(paths[-1], quality=90)
    return paths


def theirs(name: str) -> tuple[Callable[[torch.Tensor], torch.Tensor], dict[str, Prepare]]:
    """Returns the network, and its preparations by the library that resizes."""
    if name.startswith("timm/"):
        net = timm.create_model("hf-hub:" + name, pretrained=True).eval()
        return net, {"pil": timm.data.create_transform(**timm.data.resolve_model_data_config(net))}

    def preparation(backend: str) -> Prepare:
        processor = transformers.AutoImageProcessor.from_pretrained(name, backend=backend)
        return lambda image: processor(image, return_tensors="pt").pixel_values[0]

    model = transformers.AutoModelForImageClassification.from_pretrained(name).eval()
    return lambda images: model(images).logits, {backend: preparation(backend) for backend in ("pil", "torchvision")}


def ours(coordinator: str, name: str, paths: list[pathlib.Path]) -> numpy.ndarray:
    """The probabilities give the logits except for their mean."""
    done = subprocess.run([coordinator, "model", "predict", name, *paths, "--all-scores", "-o", "json"], capture_output=True, text=True)
    if done.returncode:
        sys.exit(done.stderr)
    return numpy.log([[p["probability"] for p in sorted(x["predictions"], key=lambda p: p["class"])] for x in json.loads(done.stdout)])


def agree(title: str, got: numpy.ndarray, want: numpy.ndarray, tolerance: float) -> bool:
    difference = abs(got - want - (got - want).mean(1, keepdims=True)).max(1)
    relative, same = (difference / numpy.ptp(want, 1)).max(), (got.argmax(1) == want.argmax(1)).sum()
    print(f"{title:46} logits {difference.max():.1e}  of their range {relative:.1e}  same class {same} of {len(want)}", flush=True)
    return relative < tolerance


def main() -> None:
    ap = argparse.ArgumentParser()
    ap.add_argument("--coordinator", default="coordinator")
    ap.add_argument("--photos", nargs="+", type=pathlib.Path, help="instead of drawn ones")
    ap.add_argument("--weights", nargs="+", default=WEIGHTS)
    a = ap.parse_args()
    torch.set_num_threads(1)
    torch.set_grad_enabled(False)
    transformers.logging.disable_progress_bar()
    failed = []
    with tempfile.TemporaryDirectory() as temporary:
        folder = pathlib.Path(temporary)
        photos = a.photos or drawn(folder)
        images = [Image.open(p).convert("RGB") for p in photos]
        copies = [folder / f"{i}.png" for i in range(len(photos))]
        for image, path in zip(images, copies):
            image.save(path)
        for name in a.weights:
            net, preparations = theirs(name)
            got = dict(zip(("JPEG", "PNG"), numpy.split(ours(a.coordinator, name, photos + copies), 2)))
            for library, prepare in preparations.items():
                want = net(torch.stack([prepare(image) for image in images])).numpy()
                for form, logits in got.items():
                    tolerance = EQUAL_PIXELS if library == "pil" else ROUNDED_PIXELS
                    if not agree(title := f"{name} {library} {form}", logits, want, tolerance):
                        failed.append(title)
    if failed:
        sys.exit("failed: " + ", ".join(failed))


if __name__ == "__main__":
    main()
