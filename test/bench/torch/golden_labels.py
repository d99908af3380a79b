"""Writes the golden cases for several labels, rare classes and regression: PyTorch's losses and gradients in float64, and
scikit-learn's metrics.

  ./python golden_labels.py ../../../nn/testdata/losses.json ../../../internal/numeric/testdata/{metrics,regression}.json"""
import json
import sys
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from sklearn import metrics
from torch.nn import functional as F

Case = dict[str, Any]
random = np.random.default_rng(1)

SETS = [[], [0], [0, 1, 2, 3], [1, 3], [2]]
WEIGHTS = [0.25, 19.0, 1.0, 3.5]


def loss_case(name: str, several: bool, weights: list[float] | None = None, smoothing: float = 0, mixed: bool = False) -> Case:
    """Each example's loss and its gradient. The last rows have logits that overflow a naive sigmoid."""
    logits = np.vstack([random.integers(-24, 25, (5, 4)) / 8, [90, -90, 0, 30], [-1e4, 1e4, 800, -800]])
    targets = np.array([[float(c in s) for c in range(4)] for s in SETS]) if several else np.eye(4)
    labels, others = (np.arange(len(logits)) + 1) % len(targets), random.integers(len(targets), size=len(logits))
    shares = random.integers(1, 5, len(logits)) / 8 * mixed
    x = torch.tensor(logits, requires_grad=True)
    t = torch.tensor((1 - shares)[:, None] * targets[labels] + shares[:, None] * targets[others])
    w = None if weights is None else torch.tensor(weights, dtype=torch.float64)
    if several:
        losses = torch.nn.BCEWithLogitsLoss(reduction="none", pos_weight=w)(x, t * (1 - smoothing) + smoothing / 2).sum(1)
    else:
        losses = F.cross_entropy(x, t if mixed else torch.tensor(labels), w, reduction="none")
    losses.sum().backward()
    assert x.grad is not None
    return {
        "name": name, "sets": SETS if several else None, "weights": weights, "smoothing": smoothing,
        "logits": logits.ravel().tolist(), "labels": labels.tolist(),
        "second": [{"label": int(o), "weight": s} for o, s in zip(others, shares)] if mixed else None,
        "losses": losses.tolist(), "gradient": x.grad.ravel().tolist(),
    }


def one_label() -> Case:
    """Class 3 is never predicted, class 4 has no examples, and class 5 does not occur at all."""
    true = random.choice(4, 40, p=[0.6, 0.2, 0.1, 0.1])
    scores = random.integers(0, 4, (40, 6)) + 2 * np.eye(6, dtype=int)[true] - [0, 0, 0, 9, 0, 9]
    predicted = scores.argmax(1)
    assert 3 in true and 4 in predicted
    return {
        "name": "one label", "classes": [[int(c)] for c in true], "scores": scores.tolist(),
        "values": {"balanced_accuracy": metrics.balanced_accuracy_score(true, predicted), "macro_f1": metrics.f1_score(true, predicted, average="macro")},
    }


def best_threshold(true: NDArray[np.bool_], scores: NDArray[np.float64]) -> float:
    """Tries every threshold between two scores. A class with fewer than 5 examples keeps 0."""
    if true.sum() < 5:
        return 0.0
    distinct = np.unique(scores).astype(np.float32)
    candidates = [*((distinct[1:] + distinct[:-1]) / 2)[::-1], np.nextafter(distinct[0], np.float32(-np.inf))]
    return float(max(candidates, key=lambda t: metrics.f1_score(true, scores > t)))


def several_labels(name: str, examples: int, shares: list[float], choosing: bool) -> Case:
    """Scores have many ties. A class without examples has no average precision, and no F1 unless it is predicted."""
    true = random.random((examples, len(shares))) < shares
    scores = (random.integers(-4, 3, true.shape) + 3 * true) / 2
    scores[:, -1] -= 2
    thresholds = [best_threshold(t, s) if choosing else 0.0 for t, s in zip(true.T, scores.T)]
    predicted, present = scores > thresholds, true.any(0)
    return {
        "name": name, "several": True, "choosing": choosing, "thresholds": thresholds,
        "classes": [np.flatnonzero(t).tolist() for t in true], "scores": scores.tolist(),
        "precisions": [metrics.average_precision_score(t, s) if t.any() else 0 for t, s in zip(true.T, scores.T)],
        "values": {
            "mean_average_precision": metrics.average_precision_score(true[:, present], scores[:, present]),
            "micro_f1": metrics.f1_score(true, predicted, average="micro"),
            "macro_f1": metrics.f1_score(true, predicted, average="macro", zero_division=np.nan),
        },
    }


def regression_loss(name: str, loss: torch.nn.Module) -> Case:
    """The residuals include 0 and ±1, where the losses change their form."""
    numbers = np.array([[0, 1, -1, 0.5], [2.25, -3, 0.125, 40], [-0.75, 0, 0, 1]])
    x = torch.tensor(np.array([[0, 2, -2, 0.25], [0, 1, 1, -1], [1e4, 0.5, -0.875, 1]]), requires_grad=True)
    labels = [0, 2, 1]
    losses = torch.stack([loss(x[i], torch.tensor(numbers[label])) for i, label in enumerate(labels)])
    losses.sum().backward()
    assert x.grad is not None
    return {
        "name": name, "numbers": numbers.ravel().tolist(), "logits": x.ravel().tolist(), "labels": labels,
        "losses": losses.tolist(), "gradient": x.grad.ravel().tolist(),
    }


def regression(name: str, means: list[float], stds: list[float]) -> Case:
    """The scores are standardised. A deviation of 0 gives a constant target."""
    true = random.exponential(size=(10, len(means))).round(3)
    scores = ((true + random.normal(size=true.shape) / 2) * 64).round() / 64
    scales = [std or 1 for std in stds]
    true, predicted = true * stds + means, scores * scales + means
    median, mean = (np.broadcast_to(guess, true.shape) for guess in (np.median(true, 0), true.mean(0)))
    return {
        "name": name, "numbers": true.tolist(), "scores": scores.tolist(), "scales": [{"mean": m, "std": s} for m, s in zip(means, scales)],
        "values": {
            "mae": metrics.mean_absolute_error(true, predicted), "rmse": metrics.root_mean_squared_error(true, predicted),
            "r2": metrics.r2_score(true, predicted),
        },
        "baselines": {"mae": metrics.mean_absolute_error(true, median), "rmse": metrics.root_mean_squared_error(true, mean)},
    }


def write(path: str, cases: list[Case]) -> None:
    with open(path, "w") as f:
        f.write("[\n" + ",\n".join(json.dumps(c, separators=(",", ":")) for c in cases) + "\n]\n")


write(sys.argv[1], [
    loss_case("binary", True),
    loss_case("binary with pos_weight", True, WEIGHTS),
    loss_case("binary, smoothed and mixed", True, WEIGHTS, 0.125, mixed=True),
    loss_case("weighted", False, WEIGHTS),
    loss_case("weighted and mixed", False, WEIGHTS, mixed=True),
    regression_loss("squared-error", torch.nn.MSELoss()),
    regression_loss("absolute-error", torch.nn.L1Loss()),
    regression_loss("huber", torch.nn.HuberLoss()),
])
write(sys.argv[2], [
    one_label(),
    several_labels("more classes than a float has bits", 10, [0.4] * 25 + [0, 0], choosing=False),
    several_labels("chosen thresholds", 60, [0.5, 0.2, 0.04, 1, 0.9, 0, 0.3], choosing=True),
])
write(sys.argv[3], [
    regression("tiny", [1e-6], [1e-7]),
    regression("far from 0", [2e9], [5]),
    regression("three targets", [0, -50, 4], [1, 20, 0]),
])
