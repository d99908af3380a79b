"""Checks weights in and out against PyTorch, torchvision, timm, ONNX Runtime and OpenCV 4. Each network goes from PyTorch
to Convoy, and from there to safetensors and ONNX. Prints the largest difference of the logits, relative to their range.

  interop.py --coordinator bin/coordinator [CASE ...]"""
import argparse
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile

import cv2
import numpy
import onnx
import onnxruntime
import torch
from PIL import Image
from safetensors.torch import load_file, save_file
from torch import nn
from torch.nn import functional as F

from interop_cases import CASES, CLASSES
from interop_metadata import prepare

TOLERANCE = 1e-4

ap = argparse.ArgumentParser()
ap.add_argument("--coordinator", default="coordinator")
ap.add_argument("cases", nargs="*", default=list(CASES))
a = ap.parse_args()
if unknown := set(a.cases) - set(CASES):
    ap.error(f"no case {', '.join(unknown)}: the cases are {', '.join(CASES)}")
if not shutil.which(a.coordinator):
    ap.error(f"no program {a.coordinator}: build it with `make build`")
cv2.setNumThreads(1)
torch.set_num_threads(1)
torch.set_grad_enabled(False)


def convoy(*words):
    done = subprocess.run([a.coordinator, *map(str, words)], capture_output=True, text=True)
    if done.returncode:
        raise RuntimeError(done.stderr)
    return done.stdout


def pictures(folder, side):
    """Writes a data set. Returns the paths and the pixels of its test examples."""
    for split in "train", "test":
        coarse = F.interpolate(torch.rand(CLASSES, 3, 3, 3), side, mode="bilinear")
        pixels = (200 * coarse + 55 * torch.rand_like(coarse)).byte()
        paths = [folder / split / f"class{i}" / "0.png" for i in range(CLASSES)]
        for path, image in zip(paths, pixels):
            path.parent.mkdir(parents=True)
            Image.fromarray(image.permute(1, 2, 0).numpy()).save(path)
    return paths, pixels / 255


def randomised(net, images):
    """Gives each tensor its own values, with which the logits depend on the image."""
    for m in net.modules():
        if isinstance(m, (nn.Conv2d, nn.Linear)):
            nn.init.kaiming_uniform_(m.weight)
        elif isinstance(m, (nn.BatchNorm2d, nn.GroupNorm, nn.LayerNorm)):
            m.momentum = 0.9
            m.bias.uniform_(-0.2, 0.2)
            if m.weight.requires_grad:
                m.weight.uniform_(0.5, 1)
    for name, p in net.named_parameters():
        if name.endswith(("gamma", "layer_scale", "lambda1")):
            p.uniform_(0.5, 1)
    net.train()(images)
    return net.eval()


def save(net, how, path):
    if how == "safetensors":
        save_file(net.state_dict(), path)
    elif how == "legacy":
        torch.save(net.state_dict(), path, _use_new_zipfile_serialization=False)
    else:
        tensors = net.to(memory_format=torch.channels_last).state_dict(prefix="module.")
        torch.save({"epoch": 3, "model": tensors}, path)


def difference(x, y):
    """Convoy prints probabilities, which give the logits except for their mean."""
    x, y = (v - v.mean(1, keepdims=True) for v in (numpy.asarray(x), numpy.asarray(y)))
    return abs(x - y).max() / numpy.ptp(y)


def run_onnx(path: pathlib.Path, paths: list[pathlib.Path]) -> dict[str, numpy.ndarray]:
    """Prepares the images as the metadata says. Each runtime gets batches of two sizes."""
    onnx.checker.check_model(path, full_check=True)
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    runtime = onnxruntime.InferenceSession(path, options, providers=["CPUExecutionProvider"])
    meta = runtime.get_modelmeta().custom_metadata_map
    assert json.loads(meta["classes"]) == [f"class{i}" for i in range(CLASSES)]
    inputs = numpy.concatenate([prepare(image, json.loads(meta["input"]))[0] for image in paths])
    opencv, logits = cv2.dnn.readNetFromONNX(str(path)), {"onnx": [], "opencv": []}
    for part in inputs[:1], inputs[1:]:
        opencv.setInput(part)
        logits["onnx"].append(runtime.run(["logits"], {"images": part})[0])
        logits["opencv"].append(opencv.forward())
    return {way: numpy.concatenate(parts) for way, parts in logits.items()}


def check(case, folder):
    torch.manual_seed(1)
    paths, images = pictures(folder / "set", case.side)
    run, flags, found = folder / "run", case.flags, {}
    if case.source:
        net = randomised(case.source(), images)
        save(net, case.saved, folder / "weights")
        # This step changes no weight.
        flags = ["--weights", folder / "weights", "--freeze", "backbone", "--lr", "1e-30", "--normalize", "unit", *flags]
    convoy("train", "--set", "model=" + case.model, "--pretrained=false", "--data", folder / "set", "--epochs", 1, "--batch", CLASSES,
           "--micro-batches", 1, "--threads", 1, "--out", run, *flags)
    answers = json.loads(convoy("model", "predict", run, *paths, "-o", "json"))
    logits = numpy.log([[p["probability"] for p in sorted(x["predictions"], key=lambda p: p["class"])] for x in answers])
    if case.source and not case.standardised:
        found["in"] = difference(logits, net(images))
    if case.target:
        convoy("model", "export", run, "-o", folder / "out.safetensors")
        net = case.target().eval()
        net.load_state_dict(load_file(folder / "out.safetensors"), strict=True)
        found["safetensors"] = difference(net(images), logits)
    convoy("model", "export", run, "-o", folder / "out.onnx")
    if json.loads(convoy("model", "predict", folder / "out.onnx", *paths, "-o", "json")) != answers:
        raise RuntimeError("the export predicts otherwise than the run")
    return found | {way: difference(theirs, logits) for way, theirs in run_onnx(folder / "out.onnx", paths).items()}


failed = []
for name in a.cases:
    with tempfile.TemporaryDirectory() as temporary:
        try:
            differences = check(CASES[name], pathlib.Path(temporary))
        except RuntimeError as error:
            differences = {str(error): numpy.nan}
    print(f"{name:22}", "  ".join(f"{way} {d:.1e}" for way, d in differences.items()), flush=True)
    if not all(d < TOLERANCE for d in differences.values()):
        failed.append(name)
if failed:
    sys.exit("failed: " + ", ".join(failed))
