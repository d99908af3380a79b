"""Modules with one logit for two classes, and modules that answer in the units of their targets."""

import json
from pathlib import Path

import numpy as np
import pytest
import timm
import torch
from helpers import stored_notes
from torch import nn

import convoy

RANDOM = torch.Generator().manual_seed(1)
LEVELS = torch.randint(150, (200, 3), generator=RANDOM)
X = (torch.randint(100, (200, 3, 8, 8), generator=RANDOM) + LEVELS[..., None, None]).byte()
PLAIN_SGD = {"lr": 0.01, "batch": 256, "momentum": 0, "clip_norm": 0, "schedule": "constant", "normalize": "auto"}
RESNET = {"model": "resnet18", "pretrained": False, "epochs": 1, "threads": 1, **PLAIN_SGD}


class Net(nn.Module):
    def __init__(self, outputs, end=lambda y: y, bias=True):
        super().__init__()
        torch.manual_seed(1)
        self.conv, self.fc, self.end = nn.Conv2d(3, 8, 3), nn.Linear(8, outputs, bias), end

    def forward(self, x):
        return self.end(self.fc(self.conv(x).relu().mean((2, 3))))


def train(net, y, **flags):
    return convoy.train(model=net, data={"train": (X[:160], y[:160]), "test": (X[160:], y[160:])}, threads=1, **flags)


@pytest.mark.parametrize(
    ("end", "loss", "positive"),
    [
        (lambda y: y.squeeze(), nn.BCEWithLogitsLoss(), None),
        (lambda y: y[:, 0].sigmoid(), nn.BCELoss(), 1),
        (lambda y: y.sigmoid().view(-1), nn.BCELoss(), 0),
    ],
)
def test_a_step_with_one_logit_equals_pytorchs(end, loss, positive):
    net, y = Net(1, end), (LEVELS[:, 0] > 100).float()
    run = train(net, y, positive=positive, optimizer="sgd", lr=0.5, clip_norm=0, epochs=1, batch=160)
    expected = loss(net(X[:160] / 255), (1 - y if positive == 0 else y)[:160])
    expected.backward()
    torch.optim.SGD(net.parameters(), 0.5).step()
    assert run.train_loss == pytest.approx(expected.item(), rel=1e-5)
    torch.testing.assert_close(run.state_dict(), net.state_dict())


@pytest.mark.parametrize(
    ("net", "y"),
    [
        (Net(1, lambda y: y.squeeze(1)), 2000 + LEVELS[:, 0] / 15),
        (Net(2, lambda y: 2 * y + 1), LEVELS[:, :2] / torch.tensor([0.07, 140])),
        (Net(1), LEVELS[:, :1] * 1e-8),
    ],
)
def test_a_regression_returns_in_its_units_and_continues_from_them(net, y):
    run = train(net, y, lr=0.05)
    assert run.test_metrics.r2 > 0.9
    net.load_state_dict(run.state_dict())
    same = pytest.approx(run.test_metrics.mae, rel=2e-3)
    assert (net(X[160:] / 255) - y[160:]).abs().mean().item() == same
    assert train(net, y, optimizer=torch.optim.SGD(net.parameters(), 1e-9), epochs=1).test_metrics.mae == same


def test_a_head_in_other_units_is_replaced():
    net = Net(1)
    nn.init.constant_(net.fc.bias, 2000)
    assert train(net, LEVELS[:, 0] / 7, lr=0.05).test_metrics.r2 > 0.9
    assert "far from these targets" in stored_notes()


@pytest.mark.parametrize(
    ("net", "message"),
    [
        (Net(1, torch.relu), "relu"),
        (Net(1, torch.sigmoid), "Sigmoid"),
        (Net(2, torch.relu), "ReLU"),
        (Net(2, lambda y: y.log_softmax(1)), "log_softmax"),
        (Net(2, bias=False), "bias"),
    ],
)
def test_ends_that_cannot_answer_in_units(net, message):
    with pytest.raises(convoy.BadInput, match=message):
        train(net, LEVELS[:, : net.fc.out_features] / 7)


def test_timm_answers_in_the_units():
    data = X[:40], 2000 + LEVELS[:40, :2] / 15
    with convoy.train(data=data, **RESNET) as run, convoy.open(run.export("folder/").file) as folder:
        ours = torch.tensor(np.asarray(run.predict(X[:4])))
        np.testing.assert_allclose(folder.predict(X[:4]), ours, atol=1e-3)
    net = timm.create_model("local-dir:folder", pretrained=True).eval()
    torch.testing.assert_close(net(X[:4] / 255).double(), ours, atol=1e-3, rtol=0)
    assert json.loads(Path("folder/config.json").read_text())["problem_type"] == "regression"


def test_a_folder_keeps_the_threshold():
    run = convoy.train(data=(X[:40], LEVELS[:40, 0] % 2), positive=0, **RESNET)
    for threshold, label in (0.001, "0"), (0.999, "1"):
        run.calibrate(threshold=threshold)
        with convoy.open(run.export(f"{label}/").file) as folder:
            assert folder.predict(X[:4]).labels == [label] * 4
