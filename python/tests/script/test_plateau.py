"""ReduceLROnPlateau becomes a plateau schedule, which lowers the rates when PyTorch's scheduler does."""

import copy

import numpy as np
import pytest
import torch
from helpers import stored_notes
from timm.scheduler import PlateauLRScheduler
from torch import nn, optim
from torch.optim.lr_scheduler import ReduceLROnPlateau, StepLR

import convoy
from convoy._script import plateau

EPOCHS, BATCH = 9, 8
IMAGES = np.random.default_rng(1).integers(0, 256, (48, 1, 6, 6), dtype=np.uint8)
LABELS = np.arange(len(IMAGES)) % 3
TRAIN, VAL, TEST = slice(0, 24), slice(24, 40), slice(40, 48)
DATA = {name: (IMAGES[part], LABELS[part]) for name, part in (("train", TRAIN), ("val", VAL), ("test", TEST))}
FOLLOWED = {"val_loss": "validation loss", "val_acc": "validation accuracy", "train_loss": "mean training loss"}


@pytest.fixture
def net():
    torch.manual_seed(1)
    return nn.Sequential(nn.Flatten(), nn.Linear(36, 16), nn.Tanh(), nn.Linear(16, 3))


def two_groups(net):
    return optim.SGD([{"params": net[1].parameters()}, {"params": net[3].parameters(), "lr": 0.1}], 0.4, momentum=0.5)


def pytorch_epoch(net, optimizer):
    """Trains for an epoch, and returns the values that a loop might give to its scheduler."""
    images, labels, losses = torch.tensor(IMAGES) / 255, torch.tensor(LABELS), []
    for x, y in zip(images[TRAIN].split(BATCH), labels[TRAIN].split(BATCH), strict=True):
        optimizer.zero_grad()
        loss = nn.functional.cross_entropy(net(x), y)
        loss.backward()
        optimizer.step()
        losses.append(loss.item())
    logits = net(images[VAL])
    return {
        "train_loss": np.mean(losses),
        "val_loss": nn.functional.cross_entropy(logits, labels[VAL]).item(),
        "val_acc": (logits.argmax(1) == labels[VAL]).sum().item() / len(logits),
    }


@pytest.mark.parametrize(
    ("value", "monitored", "arguments"),
    [
        ("val_loss", False, {"factor": 0.5, "patience": 0, "min_lr": [0.01, 0.06]}),
        ("val_acc", False, {"mode": "max", "patience": 1, "threshold_mode": "abs", "threshold": 0.0625, "eps": 0.01}),
        ("train_loss", True, {"factor": 0.7, "patience": 0, "threshold": 0.1, "cooldown": 2, "min_lr": 0.06}),
    ],
)
def test_trains_as_pytorch(net, value, monitored, arguments):
    optimizer, start = two_groups(net), copy.deepcopy(net)
    scheduler = ReduceLROnPlateau(optimizer, **arguments)
    lightning = {"scheduler": scheduler, "monitor": value, "reduce_on_plateau": True, "interval": "epoch"}
    job = {"data": DATA, "epochs": EPOCHS, "batch": BATCH, "threads": 1, "set": {"sampling": "sequential"}}
    run = convoy.train(model=net, optimizer=optimizer, schedule=lightning if monitored else scheduler, **job)
    assert scheduler.last_epoch == 0

    optimizer, rates, losses = two_groups(start), [], []
    scheduler = ReduceLROnPlateau(optimizer, **arguments)
    for _ in range(EPOCHS):
        rates.append(optimizer.param_groups[0]["lr"])
        results = pytorch_epoch(start, optimizer)
        losses.append(results["val_loss"])
        scheduler.step(results[value])
    assert len(set(rates)) > 2
    assert [row["lr"] for row in run.history] == pytest.approx(rates, rel=1e-6)
    assert [row["validation_loss"] for row in run.history] == pytest.approx(losses, rel=1e-4)
    assert "ReduceLROnPlateau follows each epoch's " + FOLLOWED[value] in stored_notes()


@pytest.mark.parametrize(
    ("monitor", "mode", "typed", "metric"),
    [
        ("val/loss", "min", None, "loss"),
        ("avg_val_loss", "min", None, "loss"),
        ("valid_acc_epoch", "max", None, "accuracy"),
        ("val_MAE", "min", None, "mae"),
        ("val_score", "max", "macro_f1", "macro_f1"),
    ],
)
def test_monitor(net, monitor, mode, typed, metric):
    optimizer = two_groups(net)
    found = plateau.find([{"scheduler": ReduceLROnPlateau(optimizer, mode), "monitor": monitor}], optimizer, typed)
    assert found.schedule_keys(0)["schedule.metric"] == metric


class Noisy(torch.utils.data.TensorDataset):
    """Its own random code is stored as draws."""

    def __getitem__(self, k):
        image, label = super().__getitem__(k)
        return image.flip(2) if torch.rand(1) < 0.5 else image, label


def loaders(kind=torch.utils.data.TensorDataset, **options):
    images, labels = torch.tensor(IMAGES) / 255, torch.tensor(LABELS)
    test = torch.utils.data.TensorDataset(images[TEST], labels[TEST])
    train = torch.utils.data.DataLoader(kind(images[:40], labels[:40]), BATCH, **options)
    return {"train": train, "test": torch.utils.data.DataLoader(test, BATCH)}


@pytest.mark.parametrize(
    ("choice", "data"),
    [
        ("plateau", loaders()),
        ("plateau", loaders(Noisy, shuffle=True)),
        ("early stop", loaders(sampler=torch.utils.data.WeightedRandomSampler([1 + k % 3 for k in range(40)], 80))),
        ("early stop", loaders(sampler=torch.utils.data.RandomSampler(range(40), num_samples=39), drop_last=True)),
    ],
    ids=["in order", "draws", "weighted", "shorter epochs"],
)
def test_the_test_loader_decides_nothing(net, choice, data):
    optimizer = two_groups(net)
    keywords = (
        {"schedule": ReduceLROnPlateau(optimizer)} if choice == "plateau" else {"set": {"early_stop.patience": 5}}
    )
    run = convoy.train(model=net, optimizer=optimizer, data=data, epochs=2, threads=1, **keywords)
    assert (run.train_examples + run.validation_examples, run.test_examples) == (40, 8)
    assert run.history[0].validation_loss is not None and run.history[0].test_loss is None
    assert convoy.train(job=run.path / "job.yaml", threads=1).digest == run.digest


def test_without_a_validation_split_a_plateau_is_refused(net):
    optimizer = two_groups(net)
    job = {"model": net, "optimizer": optimizer, "schedule": ReduceLROnPlateau(optimizer), "epochs": 2}
    with pytest.raises(convoy.BadInput, match="needs a validation split"):
        convoy.train(**job, data=loaders(), validation="none")


def test_a_used_scheduler_gets_a_note(net):
    optimizer = two_groups(net)
    scheduler = ReduceLROnPlateau(optimizer, patience=0)
    scheduler.step(1)
    scheduler.step(2)
    run = convoy.train(model=net, optimizer=optimizer, schedule=scheduler, data=DATA, epochs=1, threads=1)
    assert run.history[0]["lr"] == pytest.approx(0.04)
    assert "has seen results before" in stored_notes()


class OwnStep(ReduceLROnPlateau):
    def step(self, metrics):
        super().step(-metrics)


class Halving:
    def step(self, loss):
        pass


def other_momentum(optimizer):
    optimizer.param_groups[1]["momentum"] = 0.9
    return optimizer


@pytest.mark.parametrize(
    ("cause", "schedule"),
    [
        ("monitor 'val_auc'", lambda o: {"scheduler": ReduceLROnPlateau(o, "max"), "monitor": "val_auc"}),
        ("monitor 'train_acc'", lambda o: {"scheduler": ReduceLROnPlateau(o, "max"), "monitor": "train_acc"}),
        ("give mode='max'", lambda o: {"scheduler": ReduceLROnPlateau(o), "monitor": "val_acc"}),
        ("interval='step'", lambda o: {"scheduler": ReduceLROnPlateau(o), "interval": "step"}),
        ("frequency=2", lambda o: {"scheduler": ReduceLROnPlateau(o), "frequency": 2}),
        ("OwnStep: it has its own step", OwnStep),
        ("same momentum", lambda o: ReduceLROnPlateau(other_momentum(o))),
        ("without other schedulers", lambda o: [StepLR(o, 1), ReduceLROnPlateau(o)]),
        ("follows the results", PlateauLRScheduler),
        ("step\\(\\) needs loss", lambda o: Halving()),
    ],
)
def test_refusal(net, cause, schedule):
    optimizer = two_groups(net)
    with pytest.raises(convoy.BadInput, match=cause + r".*for epoch in convoy\.epochs"):
        convoy.train(model=net, optimizer=optimizer, schedule=schedule(optimizer), data=DATA, epochs=2)
