"""Throughput of PyTorch's training step (or, with --mode infer, of its forward pass); prints one JSON line.

  bench_train.py --model alexnet --threads 2 --batch 32 --seconds 8 --layout nhwc

other_cores tells how many cores other processes used meanwhile."""
import argparse
import json
import statistics
import sys
import time

from tuned import busy, tune

ap = argparse.ArgumentParser()
ap.add_argument("--model", required=True)
ap.add_argument("--threads", type=int, default=1)
ap.add_argument("--batch", type=int, default=32)
ap.add_argument("--seconds", type=float, default=8, help="per repetition; each takes one step at least")
ap.add_argument("--reps", type=int, default=3)
ap.add_argument("--mode", default="train", choices=["train", "infer"])
ap.add_argument("--layout", default="nchw", choices=["nchw", "nhwc"])
ap.add_argument("--compile", action="store_true", help="with torch.compile, which needs a C++ compiler")
ap.add_argument("--bfloat16", action="store_true", help="with autocast")
ap.add_argument("--profile", action="store_true")
a = ap.parse_args()
tune(a.threads)

import torch

import models
from step import measure, network, prepare, start, warm_up

start(a.threads)
params, forward_macs, train_macs = models.count(network(a.model), models.MODELS[a.model][1])
step = prepare(a.model, a.batch, a.layout, a.compile, a.bfloat16, a.mode == "train")
warm_up(step)
if a.profile:
    with torch.profiler.profile() as prof:
        for _ in range(3):
            step()
    print(prof.key_averages().table(sort_by="self_cpu_time_total", row_limit=18), file=sys.stderr)

rates, other = [], []
for _ in range(a.reps):
    machine, own = busy(), time.process_time()
    seconds = measure(step, a.seconds)
    rates.append(len(seconds) * a.batch / sum(seconds))
    other.append(round(max(0, busy() - machine - (time.process_time() - own)) / sum(seconds), 3))

median = statistics.median(rates)
flops = 2 * (train_macs if a.mode == "train" else forward_macs)
print(json.dumps({
    "model": a.model, "mode": a.mode, "threads": a.threads, "batch": a.batch, "layout": a.layout,
    "torch": torch.__version__, "images_per_second": round(median, 3), "all": [round(r, 3) for r in rates],
    "min": round(min(rates), 3), "max": round(max(rates), 3), "ms": round(1000 * a.batch / median, 3),
    "gflops": round(flops * median / 1e9, 2), "other_cores": other, "params": params,
    "forward_macs": forward_macs, "train_macs": train_macs,
}))
