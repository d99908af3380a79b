"""Trains the network of a job as Convoy trains it: the same parameters to begin with, photographs, order and
settings. Prints one JSON object; progress goes to stderr.

  train_job.py --plan DIR --data-dir PHOTOGRAPHS --threads 2

DIR is what `go run ./test/bench accuracy` exported. PHOTOGRAPHS holds train/CLASS/FILE and test/CLASS/FILE."""
import argparse
import json
import os
import sys
import time

from tuned import tune

ap = argparse.ArgumentParser()
ap.add_argument("--plan", required=True)
ap.add_argument("--data-dir", required=True)
ap.add_argument("--threads", type=int, default=2)
ap.add_argument("--layout", default="nhwc", choices=["nchw", "nhwc"])
ap.add_argument("--pillow-chroma", action="store_true", help="take photographs as Pillow reads them by itself")
a = ap.parse_args()
tune(a.threads)

import numpy as np
import PIL
import torch
from torch import nn

from layer_lists import Shape
from layer_modules import sequential
from photographs import read

torch.set_num_threads(a.threads)
torch.set_flush_denormal(True)
layout = torch.channels_last if a.layout == "nhwc" else torch.contiguous_format
with open(f"{a.plan}/plan.json") as f:
    plan = json.load(f)
recipe = plan["recipe"]


def photographs(split):
    """All photographs of a split, channels first, and their labels: classes and files in bytewise order. They are
    kept beside DIR for the next job on them."""
    kept = f"{os.path.normpath(a.plan)}/../{split}-{recipe['data']['manifest'][:16]}{'-pillow' * a.pillow_chroma}.npz"
    if os.path.exists(kept):
        with np.load(kept) as f:
            return f["pixels"], torch.from_numpy(f["labels"])
    pixels, labels = read(os.path.join(a.data_dir, split), plan["classes"], a.pillow_chroma)
    with open(kept + ".tmp", "wb") as f:
        np.savez(f, pixels=pixels, labels=labels)
    os.replace(kept + ".tmp", kept)
    return pixels, torch.from_numpy(labels)


def difference(pixels):
    """How the test photographs differ from those that Convoy decoded."""
    d = np.abs(pixels.astype(np.int16).ravel() - np.fromfile(f"{a.plan}/test.u8", np.uint8))
    return {"values": d.size, "different": int((d > 0).sum()), "greatest": int(d.max())}


def inputs(pixels):
    mean, deviation = (np.array(plan[k])[:, None, None] for k in ("mean", "deviation"))
    parts = [((p / 255 - mean) / deviation).astype(np.float32) for p in np.array_split(pixels, 50)]
    return torch.from_numpy(np.concatenate(parts)).contiguous(memory_format=layout)


def network():
    d = recipe["data"]
    return sequential(recipe["layers"], Shape(d["channels"], d["height"], d["width"]))


def tensors(path):
    """The float32 tensors of a safetensors file."""
    with open(path, "rb") as f:
        head = json.loads(f.read(int.from_bytes(f.read(8), "little")))
        body = np.frombuffer(f.read(), np.float32)
    named = {}
    for name, t in head.items():
        if name != "__metadata__" and not name.startswith("optimizer."):
            low, high = (v // 4 for v in t["data_offsets"])
            named[name] = torch.tensor(body[low:high].reshape(t["shape"]))
    return named


def groups(net, o):
    decay, rest = [], []
    for p in net.parameters():
        (decay if o["decay_biases"] or p.dim() > 1 else rest).append(p)
    return [{"params": decay}, {"params": rest, "weight_decay": 0}] if rest else decay


def evaluate(net, x, y):
    loss, correct = 0.0, 0
    with torch.inference_mode():
        for i in range(0, len(x), 1000):
            out = net(x[i : i + 1000])
            loss += nn.functional.cross_entropy(out, y[i : i + 1000], reduction="sum").item()
            correct += int((out.argmax(1) == y[i : i + 1000]).sum())
    return loss / len(x), correct / len(x)


pixels, y = photographs("train")
x = inputs(pixels)
pixels, test_y = photographs("test")
test_x, pixel_difference = inputs(pixels), difference(pixels)

net = network()
net.load_state_dict(tensors(f"{a.plan}/initial.safetensors"))
net = net.to(memory_format=layout)
o = recipe["optimizer"]
sgd = torch.optim.SGD(groups(net, o), lr=plan["lr"][0], momentum=o["momentum"], nesterov=o["nesterov"], weight_decay=o["weight_decay"])
order = torch.from_numpy(np.fromfile(f"{a.plan}/order.i32", "<i4").astype(np.int64).reshape(recipe["epochs"], len(x)))
losses, epochs = [], []
for epoch in range(recipe["epochs"]):
    net.train()
    begin, total = time.perf_counter(), 0.0
    for i in range(0, len(x), recipe["batch"]):
        j = order[epoch, i : i + recipe["batch"]]
        for g in sgd.param_groups:
            g["lr"] = plan["lr"][len(losses)]
        sgd.zero_grad(set_to_none=True)
        loss = nn.functional.cross_entropy(net(x[j]), y[j])
        loss.backward()
        if o["clip_norm"] > 0:
            nn.utils.clip_grad_norm_(net.parameters(), o["clip_norm"])
        sgd.step()
        losses.append(loss.item())
        total += losses[-1] * len(j)
    seconds = time.perf_counter() - begin
    net.eval()
    test_loss, accuracy = evaluate(net, test_x, test_y)
    epochs.append({"train_loss": total / len(x), "test_loss": test_loss, "test_accuracy": accuracy, "seconds": round(seconds, 2)})
    print(f"epoch {epoch + 1}: {json.dumps(epochs[-1])}", file=sys.stderr, flush=True)

print(json.dumps({"torch": torch.__version__, "pillow": PIL.__version__, "pixels": pixel_difference, "losses": losses, "epochs": epochs}))
