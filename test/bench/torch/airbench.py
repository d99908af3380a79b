"""Trains the recipe of examples/airbench.yaml in PyTorch, with PyTorch's own random numbers. Prints one JSON line
for each epoch; the last has the accuracy.

  airbench.py --data-dir PHOTOGRAPHS --seed 1 --threads 2"""
import argparse
import json
import os
import time

from tuned import tune

ap = argparse.ArgumentParser()
ap.add_argument("--data-dir", required=True)
ap.add_argument("--seed", type=int, default=1)
ap.add_argument("--threads", type=int, default=2)
a = ap.parse_args()
tune(a.threads)

import torch
from torch import nn
from torch.nn import functional as F

import photographs
from models import airbench

EPOCHS, BATCH, MICRO_BATCHES, WARMUP = 10, 1024, 8, 112
LR, DECAY, BIAS_FACTOR, NORM_MOMENTUM = 1.5, 0.00133, 64, 0.4

torch.set_num_threads(a.threads)
torch.set_flush_denormal(True)
torch.manual_seed(a.seed)


def split(name):
    folder = os.path.join(a.data_dir, name)
    pixels, labels = photographs.read(folder, sorted(os.listdir(folder)))
    return torch.from_numpy(pixels) / 255, torch.from_numpy(labels)


def whitening(images):
    """Kernels that decorrelate the 2×2 patches of the images, each with both signs."""
    patches = F.unfold(images, 2).transpose(0, 1).flatten(1).double()
    variances, directions = torch.linalg.eigh(patches @ patches.T / patches.shape[1])
    kernels = (directions / (variances + 5e-4).sqrt()).T.flip(0).reshape(-1, 3, 2, 2)
    return torch.cat([kernels, -kernels])


def shifted(images, dy, dx):
    """Moves image i by dy[i] and dx[i], and repeats the edges."""
    rows, columns = ((torch.arange(32) + d[:, None]).clamp(0, 31) for d in (dy, dx))
    pixels = images.permute(0, 2, 3, 1)[torch.arange(len(images))[:, None, None], rows[:, :, None], columns[:, None, :]]
    return pixels.permute(0, 3, 1, 2)


def gradient(images, labels):
    """Normalises each micro-batch by itself. Their mean statistics enter the running averages once."""
    total, weight = 0.0, 1 - NORM_MOMENTUM
    for part, answers in zip(images.chunk(MICRO_BATCHES), labels.chunk(MICRO_BATCHES)):
        share = NORM_MOMENTUM * len(part) / len(images)
        weight += share
        for norm in norms:
            norm.momentum = share / weight
        loss = F.cross_entropy(net(part), answers, label_smoothing=0.2, reduction="sum")
        (loss / len(images)).backward()
        total += loss.item()
    return total


def accuracy(images, labels):
    """Averages the outputs of six views: in place and shifted along the diagonal, each also flipped."""
    correct = 0
    for part, answers in zip(images.split(125), labels.split(125)):
        outputs = 0
        for shift, weight in (0, 2), (-1, 1), (1, 1):
            view = shifted(part, *torch.full((2, len(part)), shift))
            outputs += weight * (net(view) + net(view.flip(3)))
        correct += int((outputs.argmax(1) == answers).sum())
    return correct / len(images)


(x, y), (test_x, test_y) = split("train"), split("test")
deviation, mean = torch.std_mean(x, (0, 2, 3), keepdim=True)
x, test_x = (x - mean) / deviation, (test_x - mean) / deviation

net = airbench()
net[0].weight.copy_(whitening(x[::10]))
net = net.to(memory_format=torch.channels_last)
norms = [m for m in net if isinstance(m, nn.BatchNorm2d)]
weights = [p for p in net.parameters() if p.requires_grad and p.dim() > 1]
biases = {"params": [m.bias for m in norms], "lr": LR * BIAS_FACTOR, "weight_decay": DECAY / BIAS_FACTOR}
sgd = torch.optim.SGD([{"params": weights}, biases], lr=LR, weight_decay=DECAY, momentum=0.85, nesterov=True)
steps = EPOCHS * -(-len(x) // BATCH)
schedule = torch.optim.lr_scheduler.LambdaLR(
    sgd, lambda n: 0.2 + 0.8 * n / WARMUP if n < WARMUP else 1 - 0.93 * (n - WARMUP) / (steps - WARMUP))
averages = [(v, v.clone()) for v in net.state_dict().values() if v.is_floating_point()]

flipped, step = torch.rand(len(x)) < 0.5, 0
for epoch in range(1, EPOCHS + 1):
    begin, loss = time.process_time(), 0.0
    for j in torch.randperm(len(x)).split(BATCH):
        images = torch.where(flipped[j, None, None, None], x[j].flip(3), x[j])
        sgd.zero_grad()
        loss += gradient(shifted(images, *torch.randint(-2, 3, (2, len(j)))), y[j])
        sgd.step()
        schedule.step()
        step += 1
        if step % 5 == 0:
            for value, average in averages:
                value.copy_(average.lerp_(value, 1 - 0.7738 * (step / steps) ** 3))
    flipped = ~flipped
    line = {"epoch": epoch, "train_loss": loss / len(x), "cpu_seconds": round(time.process_time() - begin, 1)}
    if epoch == EPOCHS:
        net.eval()
        with torch.inference_mode():
            line.update(test_accuracy=accuracy(test_x, test_y), seed=a.seed, torch=torch.__version__)
    print(json.dumps(line), flush=True)
