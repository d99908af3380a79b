"""Compares update rules for low-rank gradients, by fine-tuning ResNet-18 in PyTorch.

    low_rank.py FOLDER SIDE BATCH EPOCHS RULE:RANK:FACTOR:SEED ...

FOLDER has train/CLASS and test/CLASS. The head is fitted first, and batch normalisation keeps its
statistics, as in a planned job of Convoy. FACTOR multiplies the backbone's rates. The script prints
one JSON line for each run. All rules clip by the norm of the full gradient, and compute their passes
in bfloat16. With G the gradient of a convolution, the rules are:

    adamw    AdamW on G
    muon     Muon on G
    vectors  only the head and the normalisation layers train
    lora     W = W0 + B A, with AdamW on A and B (Hu and others, 2021)
    sketch   the orthogonalised momentum of rank RANK, from G Qt and Pt G; this is Convoy's rule
"""

import json
import math
import pathlib
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass

import numpy as np
import timm
import torch
from PIL import Image
from torch import Tensor, nn
from torch.nn import functional

MOMENTUM = 0.6
# An orthogonalised update gets this root mean square, which is typical of AdamW's updates.
UPDATE_RMS = 0.2

# A MatrixRule takes a gradient and a learning rate, and returns what to subtract from the weights.
MatrixRule = Callable[[Tensor, float], Tensor]


@dataclass
class Split:
    images: Tensor
    labels: Tensor


def load(folder: pathlib.Path, side: int) -> Split:
    classes = sorted(p.name for p in folder.iterdir())
    files = sorted(folder.glob("*/*"))
    pixels = [np.asarray(Image.open(f).convert("RGB").resize((side, side), Image.Resampling.BICUBIC)) for f in files]
    images = torch.from_numpy(np.stack(pixels)) / 255 - torch.tensor([0.485, 0.456, 0.406])
    images /= torch.tensor([0.229, 0.224, 0.225])
    return Split(images.permute(0, 3, 1, 2), torch.tensor([classes.index(f.parent.name) for f in files]))


def orthonormal(columns: Tensor) -> Tensor:
    """Returns what the Gram-Schmidt process makes of the columns."""
    q, r = torch.linalg.qr(columns)
    return torch.Tensor(q * r.diagonal().sign())


class Muon:
    def __init__(self, weights: Tensor, _rank: int) -> None:
        self.momentum = torch.zeros_like(weights)

    def __call__(self, gradient: Tensor, rate: float) -> Tensor:
        x = self.momentum.mul_(MOMENTUM).add_(gradient)
        is_tall = x.shape[0] > x.shape[1]
        x = (x.T if is_tall else x) / (x.norm() + 1e-7)
        gram, factor = x @ x.T, torch.eye(len(x))
        for _ in range(5):
            z = 3.4445 * torch.eye(len(x)) - 4.775 * gram + 2.0315 * gram @ gram
            factor, gram = z @ factor, z @ gram @ z
            gram = (gram + gram.T) / 2
        x = rate * UPDATE_RMS * math.sqrt(x.shape[1]) * factor @ x
        return x.T if is_tall else x


class LoRA:
    def __init__(self, weights: Tensor, rank: int) -> None:
        self.a = orthonormal(torch.randn(weights.shape[1], rank)).T.contiguous()
        self.b = torch.zeros(len(weights), rank)
        self.adam = torch.optim.Adam([{"params": [self.a]}, {"params": [self.b]}], betas=(MOMENTUM, 0.999))

    def __call__(self, gradient: Tensor, rate: float) -> Tensor:
        self.a.grad, self.b.grad = self.b.T @ gradient, gradient @ self.a.T
        # B gets 16 times the rate of A, as in LoRA+ (Hayou, Ghosh and Yu, 2024).
        self.adam.param_groups[0]["lr"], self.adam.param_groups[1]["lr"] = rate, 16 * rate
        before = self.b @ self.a
        self.adam.step()
        return before - self.b @ self.a


class Sketch:
    def __init__(self, weights: Tensor, rank: int) -> None:
        self.p = orthonormal(torch.randn(len(weights), rank))
        self.q = orthonormal(torch.randn(weights.shape[1], rank))
        self.momentum = torch.zeros_like(self.q)  # the whole momentum is P @ momentum.T

    def __call__(self, gradient: Tensor, rate: float) -> Tensor:
        p, q = self.p, self.q
        right, left = gradient @ q, gradient.T @ p  # only these two products are sent
        inside, outside = MOMENTUM * self.momentum + left, right - p @ (p.T @ right)
        self.p = orthonormal(p @ (inside.T @ q) + outside)
        self.momentum = inside @ (p.T @ self.p) + q @ (outside.T @ self.p)
        self.q = orthonormal(self.momentum)
        return (rate * UPDATE_RMS * math.sqrt(gradient.numel() / p.shape[1]) * self.p) @ self.q.T


MATRIX_RULES: dict[str, Callable[[Tensor, int], MatrixRule]] = {"muon": Muon, "lora": LoRA, "sketch": Sketch}


def fit_head(net: nn.Module, train: Split, batch: int) -> None:
    head = net.get_submodule("fc")
    net.set_submodule("fc", nn.Identity())
    with torch.no_grad():
        features = torch.cat([net(images) for images in train.images.split(100)])
    net.set_submodule("fc", head)
    adam = torch.optim.AdamW(head.parameters(), 0.005)
    for _ in range(90):
        chosen = torch.randint(len(features), (batch,))
        adam.zero_grad()
        torch.autograd.backward(functional.cross_entropy(head(features[chosen]), train.labels[chosen]))
        adam.step()


def as_matrix(tensor: Tensor) -> Tensor:
    """Returns a view of a convolution's tensor, which is stored with its channels last."""
    return tensor.detach().permute(0, 2, 3, 1).flatten(1)


def fine_tune(net: nn.Module, train: Split, batch: int, epochs: int, rule: str, rank: int, factor: float) -> int:
    """Trains the network, and returns how many numbers a step sends."""
    layers = [m for m in net.modules() if list(m.parameters(recurse=False))]
    head_rate = 0.013 * math.sqrt(batch / 100)
    groups, matrices, sent = [], [], 0
    for depth, layer in enumerate(layers):
        rate = head_rate if layer is layers[-1] else head_rate * factor * 0.01 * 10 ** (depth / (len(layers) - 2))
        for p in layer.parameters(recurse=False):
            p.requires_grad_(rule != "vectors" or p.dim() < 4)
            size = rank * (len(p) + p.numel() // len(p)) if rank else p.numel()
            if rule in MATRIX_RULES and p.dim() == 4 and depth > 0 and size <= p.numel():
                matrices.append((p, MATRIX_RULES[rule](as_matrix(p), rank), rate))
                sent += size
            elif p.requires_grad:
                groups.append({"params": [p], "lr": rate})
                sent += p.numel()
    adam = torch.optim.AdamW(groups, betas=(MOMENTUM, 0.999), weight_decay=0.01, fused=True)
    count = len(train.labels) // batch * batch
    batches = [chosen for _ in range(epochs) for chosen in torch.randperm(len(train.labels))[:count].split(batch)]

    def share(step: int) -> float:
        return min((step + 1) / (0.2 * len(batches)), (len(batches) - step) / (0.8 * len(batches)))

    schedule = torch.optim.lr_scheduler.LambdaLR(adam, share)
    for step, chosen in enumerate(batches):
        net.zero_grad()
        with torch.autocast("cpu", torch.bfloat16):
            loss = functional.cross_entropy(net(train.images[chosen]), train.labels[chosen])
        torch.autograd.backward(loss)
        nn.utils.clip_grad_norm_(net.parameters(), 1)
        for p, matrix_rule, rate in matrices:
            assert p.grad is not None
            as_matrix(p).sub_(matrix_rule(as_matrix(p.grad), rate * share(step)))
        adam.step()
        schedule.step()
    return sent


def main() -> None:
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    torch.manual_seed(0)
    folder, (side, batch, epochs) = pathlib.Path(sys.argv[1]), map(int, sys.argv[2:5])
    train, test = load(folder / "train", side), load(folder / "test", side)
    net = timm.create_model("resnet18.a1_in1k", pretrained=True, num_classes=int(train.labels.max()) + 1).eval()
    for p in net.parameters():
        p.data = p.data.contiguous(memory_format=torch.channels_last) if p.dim() == 4 else p.data
    fit_head(net, train, batch)
    start = {name: tensor.clone() for name, tensor in net.state_dict().items()}
    for run in sys.argv[5:]:
        rule, rank, factor, seed = run.split(":")
        net.load_state_dict(start)
        torch.manual_seed(int(seed))
        began = time.process_time()
        sent = fine_tune(net, train, batch, epochs, rule, int(rank), float(factor))
        with torch.no_grad(), torch.autocast("cpu", torch.bfloat16):
            scores = torch.cat([net(images) for images in test.images.split(100)]).float()
        result = {
            "set": folder.name,
            "run": run,
            "accuracy": round(100 * (scores.argmax(1) == test.labels).float().mean().item(), 2),
            "loss": round(functional.cross_entropy(scores, test.labels).item(), 3),
            "times_fewer_numbers": round(sum(p.numel() for p in net.parameters()) / sent, 1),
            "cpu_seconds": round(time.process_time() - began),
        }
        print(json.dumps(result), flush=True)


if __name__ == "__main__":
    main()
