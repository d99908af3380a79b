"""Measures PyTorch's training step on a CUDA GPU on request. Each line of input,

  {"arithmetic": "tf32", "seconds": 1.2}

gets a line with the images_per_second of the faster memory layout. The arithmetic is one of

  deterministic  float32 without TF32, and with torch.use_deterministic_algorithms
  tf32           PyTorch's defaults, with which convolutions use TF32
  bfloat16       autocast, with cuDNN's autotuner
"""

import argparse
import functools
import json
import os
import sys
import time

import torch
from step import Step, network
from torch import nn

import models


def choose(arithmetic: str) -> None:
    torch.backends.cudnn.allow_tf32 = arithmetic != "deterministic"
    torch.backends.cudnn.benchmark = arithmetic == "bfloat16"
    # Adaptive pooling has no deterministic backward pass, and would otherwise stop the step.
    torch.use_deterministic_algorithms(arithmetic == "deterministic", warn_only=True)


@functools.cache
def prepare(model: str, batch: int, arithmetic: str, layout: torch.memory_format) -> Step:
    """Returns the step of a new network, after a few steps in which cuDNN chooses its algorithms."""
    net = network(model).cuda().to(memory_format=layout)
    x = torch.randn(batch, *models.MODELS[model][1], device="cuda").contiguous(memory_format=layout)
    y = torch.randint(0, 10, (batch,), device="cuda")
    sgd = torch.optim.SGD(net.parameters(), lr=0.001)

    def step() -> None:
        sgd.zero_grad()
        with torch.autocast("cuda", torch.bfloat16, enabled=arithmetic == "bfloat16"):
            loss = nn.functional.cross_entropy(net(x), y)
        loss.backward()
        sgd.step()

    for _ in range(3):
        step()
    return step


def steps_per_second(step: Step, seconds: float) -> float:
    """Waits for the GPU only at both ends, so that Python runs ahead of it as in a training loop."""
    torch.cuda.synchronize()
    begin, steps = time.perf_counter(), 0
    while time.perf_counter() - begin < seconds:
        step()
        steps += 1
    torch.cuda.synchronize()
    return steps / (time.perf_counter() - begin)


def main() -> None:
    ap = argparse.ArgumentParser()
    ap.add_argument("--model", required=True)
    ap.add_argument("--batch", type=int, required=True)
    a = ap.parse_args()
    os.environ["CUBLAS_WORKSPACE_CONFIG"] = ":4096:8"  # cuBLAS is deterministic only with this
    layouts = torch.contiguous_format, torch.channels_last
    for line in sys.stdin:
        request = json.loads(line)
        choose(request["arithmetic"])
        steps = [prepare(a.model, a.batch, request["arithmetic"], layout) for layout in layouts]
        best = max(steps_per_second(step, request["seconds"] / len(steps)) for step in steps)
        torch.cuda.empty_cache()  # Convoy's turn needs the memory
        print(json.dumps({"images_per_second": a.batch * best}), flush=True)


if __name__ == "__main__":
    main()
