"""Optimizer and scheduler objects take the steps of PyTorch. With TEST_LARGE=1 these tests train with every one."""

import copy
import math
import os
import random

import numpy as np
import pytest
import torch
from helpers import stored_notes
from timm import scheduler as timm
from torch import nn, optim
from torch.optim import lr_scheduler as lr

import convoy
from convoy._script import curves, schedules

EPOCHS, STEPS, BATCH = 5, 4, 8
large = pytest.mark.skipif(not os.environ.get("TEST_LARGE"), reason="needs TEST_LARGE=1")

_random = np.random.default_rng(1)
IMAGES = _random.integers(0, 256, (STEPS * BATCH + 6, 3, 8, 8), dtype=np.uint8)
LABELS = np.arange(len(IMAGES)) % 3
JOB = {"epochs": EPOCHS, "batch": BATCH, "threads": 1}
JOB["data"] = {"train": (IMAGES[:-6], LABELS[:-6]), "test": (IMAGES[-6:], LABELS[-6:])}


@pytest.fixture
def net():
    torch.manual_seed(1)
    body = nn.Conv2d(3, 8, 3, bias=False), nn.BatchNorm2d(8), nn.Tanh(), nn.Flatten()
    return nn.Sequential(*body, nn.Linear(288, 256), nn.Tanh(), nn.Linear(256, 3))


def sgd(net):
    return optim.SGD(net.parameters(), 0.01, momentum=0.9, weight_decay=0.01)


def groups(net):
    """Lacks a whole layer and a bias."""
    return [
        {"params": net[1].parameters(), "weight_decay": 0, "lr": 0.004},
        {"params": [net[4].weight], "lr": 0.0002},
        {"params": [net[6].weight], "weight_decay": 0.3},
        {"params": [net[6].bias], "lr": 0},
    ]


def compare(net, optimizer, schedule=None, interval="epoch", clip=None, settings=None):
    """Convoy trains first, so a change to the objects would show too."""
    start = copy.deepcopy(net.state_dict())
    settings = {"sampling": "sequential", "micro_batches": 1} | (settings or {})
    run = convoy.train(model=net, optimizer=optimizer, schedule=schedule, set=settings, **JOB)
    for step in range(EPOCHS * STEPS):
        batch = slice(step % STEPS * BATCH, (step % STEPS + 1) * BATCH)
        net.zero_grad()
        nn.functional.cross_entropy(net(torch.tensor(IMAGES[batch]) / 255), torch.tensor(LABELS[batch])).backward()
        if clip:
            clip(net.parameters())
        optimizer.step()
        if schedule and (interval == "step" or (step + 1) % STEPS == 0):
            for one in schedule if isinstance(schedule, list) else [schedule]:
                one.step(*[(step + 1) // STEPS] * isinstance(one, timm.CosineLRScheduler))
    got, want = run.state_dict(), net.state_dict()
    names = dict(net.named_parameters())
    error = max((got[k] - want[k]).norm() / ((want[k] - start[k]).norm() + 1e-30) for k in names)
    print(f"difference: {error:.1e} of a tensor's change, {max((got[k] - want[k]).abs().max() for k in names):.1e}")
    assert error < 2e-4
    return run


def notes(capfd):
    """Keeps the differences in the output, for pytest -rP."""
    out, err = capfd.readouterr()
    print(out, end="")
    return err + stored_notes()


def cases(table, *quick):
    return [pytest.param(value, id=name, marks=() if name in quick else large) for name, value in table.items()]


OPTIMIZERS = {
    "SGD": lambda p: optim.SGD(p, 0.01, dampening=0.5),
    "Nesterov": lambda p: optim.SGD(p, 0.01, 0.9, weight_decay=0.01, nesterov=True),
    "dampening": lambda p: optim.SGD(p, 0.01, 0.9, 0.3, 0.01),
    "Adam": lambda p: optim.Adam(p, torch.tensor(1e-3), (0.8, 0.9), 1e-6, 0.01),
    "AdamW": lambda p: optim.AdamW(p, fused=True),
    "AMSGrad": lambda p: optim.AdamW(p, betas=(0.9, 0.8), amsgrad=True),
    "Adamax": lambda p: optim.Adamax(p, weight_decay=0.01),
    "NAdam": lambda p: optim.NAdam(p, weight_decay=0.01),
    "RAdam": lambda p: optim.RAdam(p, 0.01, weight_decay=0.01),
    "Adadelta": lambda p: optim.Adadelta(p, 0.3, weight_decay=0.01),
    "Adagrad": lambda p: optim.Adagrad(p, 0.002, weight_decay=0.01),
    "RMSprop": lambda p: optim.RMSprop(p, 2e-4),
    "centered": lambda p: optim.RMSprop(p, 2e-4, 0.9, 1e-6, 0.01, 0.5, centered=True),
    "decoupled": lambda p: optim.Adam(p, weight_decay=0.5, decoupled_weight_decay=True),
}


@pytest.mark.parametrize("make", cases(OPTIMIZERS, "Adadelta", "centered"))
def test_optimizer(net, make, capfd):
    compare(net, make(net.parameters()))
    assert "taken steps" not in notes(capfd)


class Harmonic(lr.LRScheduler):
    def get_lr(self):
        return [base / (1 + self.last_epoch) for base in self.base_lrs]


def warm_then_linear(warmup, total):
    return lambda n: n / warmup if n < warmup else max(0, (total - n) / (total - warmup))


SCHEDULERS = {
    "Step": ("epoch", lambda o: lr.StepLR(o, 1, 0.7)),
    "MultiStep": ("epoch", lambda o: lr.MultiStepLR(o, [2.0, 3.75])),
    "Exponential": ("epoch", lambda o: lr.ExponentialLR(o, 0.9)),
    "Cosine": ("step", lambda o: lr.CosineAnnealingLR(o, 20)),
    "WarmRestarts": ("epoch", lambda o: lr.CosineAnnealingWarmRestarts(o, 3)),
    "OneCycle": ("step", lambda o: lr.OneCycleLR(o, 0.02, 20)),
    "Cyclic": ("step", lambda o: lr.CyclicLR(o, 0.001, 0.02, 4, mode="triangular2")),
    "Lambda": ("step", lambda o: lr.LambdaLR(o, warm_then_linear(4, 20))),
    "Sequential": ("step", lambda o: lr.SequentialLR(o, [lr.LinearLR(o), lr.CosineAnnealingLR(o, 15)], [5])),
    "Chained": ("epoch", lambda o: lr.ChainedScheduler([lr.ConstantLR(o, 0.5, 2), lr.ExponentialLR(o, 0.9)])),
    "list": ("epoch", lambda o: [lr.ExponentialLR(o, 0.9), lr.MultiStepLR(o, [3])]),
    "subclass": ("epoch", Harmonic),
    "timm": ("epoch", lambda o: timm.CosineLRScheduler(o, 5, warmup_t=2, warmup_lr_init=1e-4)),
}


@pytest.mark.parametrize("case", cases(SCHEDULERS, "Cyclic"))
def test_scheduler(net, case, capfd):
    interval, make = case
    compare(net, optimizer := sgd(net), make(optimizer), interval)
    assert f"advances after each {interval}: the rate starts at" in notes(capfd)


GROUPED = {
    "constant": lambda o: None,
    "eta_min": lambda o: lr.CosineAnnealingLR(o, 20, 1e-4),
    "OneCycle": lambda o: lr.OneCycleLR(o, [0.01, 1e-3, 2e-3, 0], 20, base_momentum=[0.5, 0.85, 0.85, 0.85]),
}


@pytest.mark.parametrize("make", cases(GROUPED, "eta_min", "OneCycle"))
def test_groups(net, make):
    run = compare(net, optimizer := optim.AdamW(groups(net)), make(optimizer), "step")
    assert 'freeze: ["0"]' in (run.path / "job.yaml").read_text()
    assert net[0].weight.requires_grad
    assert convoy.train(job=run.path / "job.yaml", threads=1).digest == run.digest


@pytest.mark.parametrize(("kind", "limit"), [("norm", 0.5), ("value", 0.01)])
def test_clipping(net, kind, limit):
    clip = getattr(nn.utils, f"clip_grad_{kind}_")
    compare(net, sgd(net), clip=lambda p: clip(p, limit), settings={f"optimizer.clip_{kind}": limit})


def test_a_curve_stretches_to_fewer_steps_than_the_loader_has(net):
    examples = torch.utils.data.TensorDataset(torch.tensor(IMAGES) / 255, torch.tensor(LABELS))
    loader, optimizer = torch.utils.data.DataLoader(examples, 2), sgd(net)
    schedule = lr.LinearLR(optimizer, 1, 0, 2 * len(loader))
    run = convoy.train(model=net, data=loader, optimizer=optimizer, schedule=schedule, epochs=2, threads=1)
    assert "curve: [[38, 1, 0.02631579]]\n  points_per_epoch: 19" in (run.path / "job.yaml").read_text()


def test_submit_and_resume(net, addr, capfd):
    optimizer = optim.RMSprop(groups(net), 1e-3, momentum=0.5, centered=True)
    job = JOB | {"model": net, "optimizer": optimizer, "schedule": lr.MultiStepLR(optimizer, [1, 2]), "threads": None}
    resumed = convoy.train(resume=convoy.train(**job | {"epochs": 3}), epochs=EPOCHS)
    assert "keep its last rate" in capfd.readouterr().err
    assert convoy.submit(**job, addr=addr).wait().digest == resumed.digest


def test_keywords_outrank_objects_in_a_second_phase(net):
    optimizer = sgd(net)
    net(torch.rand(2, 3, 8, 8)).sum().backward()
    optimizer.step()
    job = JOB | {"data": (IMAGES, LABELS), "batch": 2, "lr": 0.002, "momentum": 0.5, "pretrained": True}
    run = convoy.train(model=net, optimizer=optimizer, schedule=lr.OneCycleLR(optimizer, 1, EPOCHS * 19), **job)
    notes, text = stored_notes(), (run.path / "job.yaml").read_text()
    assert "peaks at 0.002" in notes and "taken steps" in notes
    assert "points_per_epoch: 19" in text  # although the job holds some images out
    assert "momentum_curve" not in text and "stages" not in text and "clip_norm: 0\n" in text


@pytest.mark.parametrize(
    ("epochs", "steps", "interval", "make"),
    [
        (2, 50, "epoch", lambda o: lr.CosineAnnealingLR(o, 300)),
        (1200, 3, "epoch", lambda o: lr.CosineAnnealingLR(o, 1200)),
        (14, 938, "epoch", lambda o: lr.StepLR(o, 1, 0.1)),
        (2, 100, "epoch", lambda o: lr.ExponentialLR(o, 0.99)),
        (10, 50, "epoch", lambda o: lr.OneCycleLR(o, 0.1, 10)),
        (3, 12, "step", lambda o: lr.CosineAnnealingLR(o, 36)),
        (2, 391, "step", lambda o: lr.CosineAnnealingLR(o, 391 * 200)),
        (9, 47, "step", lambda o: lr.CosineAnnealingWarmRestarts(o, 47)),
        (9, 391, "step", lambda o: lr.MultiStepLR(o, [32000, 48000])),
        (9, 391, "step", lambda o: lr.ExponentialLR(o, 0.9999)),
        (9, 391, "step", lambda o: lr.LinearLR(o, 0.01, total_iters=100)),
        (3, 625, "step", lambda o: lr.OneCycleLR(o, 0.1, epochs=3, steps_per_epoch=703)),
        (3, 10, "step", lambda o: lr.LambdaLR(o, np.linspace(1, 0, 31).__getitem__)),
        (3, 10, "step", lambda o: lr.LambdaLR(o, lambda n: 1 - n / 30)),
        (3, 10, "step", lambda o: timm.StepLRScheduler(o, 3, 0.5, t_in_epochs=False)),
        (3, 10, "step", lambda o: {"scheduler": lr.StepLR(o, 3), "interval": "step", "frequency": 1}),
    ],
)
def test_interval(net, epochs, steps, interval, make):
    recording = schedules.Schedule(make(optimizer := sgd(net)), optimizer, epochs).record([steps])
    assert len(recording.rates[0]) == epochs * (steps if interval == "step" else 1)


@pytest.mark.parametrize(
    ("epochs", "steps", "make"),
    [
        (2, 391, lambda o: lr.CosineAnnealingLR(o, 200)),
        (2, 60, lambda o: lr.MultiStepLR(o, [60, 120])),
        (3, 10, lambda o: lr.StepLR(o, 30)),
        (2, 9, lambda o: lr.CosineAnnealingWarmRestarts(o, 10)),
        (2, 500, lambda o: lr.LambdaLR(o, lambda e: 3 ** -(e // 20))),
        (2, 500, lambda o: lr.LambdaLR(o, lambda e: (1 - e / 100) ** 0.9)),
        (2, 500, lambda o: lr.LambdaLR(o, warm_then_linear(5, 300))),
        (9, 391, lambda o: lr.LinearLR(o, 0.01, total_iters=30)),
    ],
)
def test_an_interval_that_could_be_either_is_not_guessed(net, epochs, steps, make):
    scheduler = make(optimizer := sgd(net))
    with pytest.raises(convoy.BadInput, match='"interval": "epoch"'):
        schedules.Schedule(scheduler, optimizer, epochs).record([steps])
    recording = schedules.Schedule({"scheduler": scheduler, "interval": "epoch"}, optimizer, epochs).record([steps])
    assert len(recording.rates[0]) == epochs


CALLS = []


def test_a_lambda_changes_nothing(net):
    optimizer, calls = sgd(net), 0

    def factor(_):
        nonlocal calls
        calls += 1
        CALLS.append(random.random())
        net.eval()
        return optimizer.param_groups[0]["lr"] / 0.02

    scheduler = lr.LambdaLR(optimizer, factor)
    before = (calls, len(CALLS), random.getstate(), net.train()[1].training, scheduler.last_epoch)
    assert schedules.Schedule(scheduler, optimizer, 3).record([9]).rates[0] == pytest.approx([5e-3, 2.5e-3, 1.25e-3])
    assert (calls, len(CALLS), random.getstate(), net[1].training, scheduler.last_epoch) == before


def test_curves_are_short():
    assert curves.fit(np.repeat([1, 0.2, 0.04], [60, 60, 80]), 99) == ((60, 1), (60, 0.2), (80, 0.04))
    assert curves.fit(np.linspace(0, 1, 500), 99) == ((500, 0, 1),)
    assert curves.fit((1 + np.cos(np.linspace(0, math.pi, 10**6))) / 2, 40)
    assert curves.fit(_random.random(200), 99) is None


class OwnStep(optim.SGD):
    def step(self):
        pass


def hooked(optimizer):
    optimizer.register_step_post_hook(print)
    return optimizer


class Unread(torch.utils.data.Dataset):
    """A refusal examines a few items, so that it can name the data too, but makes no pass over them."""

    reads = 0

    def __len__(self):
        return 10_000

    def __getitem__(self, index):
        self.reads += 1
        if self.reads > 100:
            pytest.fail("the data is read")
        return IMAGES[0], LABELS[0]


@pytest.mark.parametrize(
    ("message", "change"),
    [
        ("LBFGS", lambda net, o: {"optimizer": optim.LBFGS(net.parameters())}),
        ("OwnStep: it has its own step", lambda net, o: {"optimizer": OwnStep(net.parameters())}),
        ("hook", lambda net, o: {"optimizer": hooked(o)}),
        ("maximize", lambda net, o: {"optimizer": optim.Adam(net.parameters(), maximize=True)}),
        ("lr_decay", lambda net, o: {"optimizer": optim.Adagrad(net.parameters(), lr_decay=0.1)}),
        ("differ in eps", lambda net, o: {"optimizer": optim.Adam([*groups(net), {"params": [], "eps": 1}])}),
        ("rate is 0", lambda net, o: {"optimizer": optim.SGD(net.parameters(), 0)}),
        ("not parameters of model=", lambda net, o: {"model": copy.deepcopy(net)}),
        ("needs its module", lambda net, o: {"model": "lenet"}),
        ("effort", lambda net, o: {"effort": 1}),
        ("another optimizer", lambda net, o: {"schedule": lr.StepLR(sgd(net), 1)}),
        ("needs its optimizer", lambda net, o: {"schedule": lr.StepLR(o, 1), "optimizer": "sgd"}),
        ("give epochs=", lambda net, o: {"schedule": lr.StepLR(o, 1), "epochs": None}),
        ("LambdaLR", lambda net, o: {"schedule": math.cos}),
        ("frequency", lambda net, o: {"schedule": {"scheduler": lr.StepLR(o, 1), "frequency": 2}}),
        ("lasts for 9 epochs", lambda net, o: {"schedule": {"scheduler": lr.OneCycleLR(o, 1, 5)}}),
    ],
)
def test_refusal(net, message, change):
    optimizer = sgd(net)
    with pytest.raises(convoy.BadInput, match=message):
        convoy.train(**{"model": net, "data": Unread(), "optimizer": optimizer, "epochs": 9} | change(net, optimizer))
