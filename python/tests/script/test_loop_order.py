"""What the body of an epoch loop does before its training is not taken for something after it, nor ignored."""

import copy
import sys

import pytest
import torch
from test_loop import EPOCHS, rates, repeated, script, train_in_pytorch
from timm.scheduler import CosineLRScheduler
from torch import nn
from torch.optim import lr_scheduler as lr
from torch.optim.swa_utils import AveragedModel
from torch.utils.data import DataLoader

import convoy

WARM_UP = [0.001, 0.01, 0.1, 0.01]


def set_rates(job, rate):
    for group in job["optimizer"].param_groups:
        group["lr"] = rate


def evaluate(job):
    ((images, labels),) = job["data"]["test"]
    with torch.no_grad():
        return job["loss"](job["model"].eval()(images), labels).item()


# Each of these makes the body of a loop for a script. The body calls `train` in place of its loop over the batches.


def by_hand(job, wanted=WARM_UP):
    def body(epoch, train):
        set_rates(job, wanted[epoch])
        train()

    return body


def by_hand_from_zero(job):
    return by_hand(job, [0, 0.03, 0.07, 0.011])


def only_in_the_last_epoch(job):
    return by_hand(job, [0.02] * (EPOCHS - 1) + [0.001])


def by_hand_and_by_scheduler(job):
    scheduler = lr.ExponentialLR(job["optimizer"], 0.5)

    def body(epoch, train):
        job["optimizer"].param_groups[0]["lr"] *= 3
        job["model"].train()
        train()
        evaluate(job)
        scheduler.step()

    return body


def timm_before(job):
    scheduler = CosineLRScheduler(job["optimizer"], EPOCHS)

    def body(epoch, train):
        scheduler.step(epoch)
        train()

    return body


def frozen_statistics(job):
    job["model"][1].requires_grad_(False)

    def body(_, train):
        job["model"].train()
        job["model"][1].eval()
        train()
        evaluate(job)

    return body


def other_settings(job):
    def body(_, train):
        job["optimizer"].param_groups[1].update(weight_decay=0.5, lr=0.05)
        job["model"][0].requires_grad_(False)
        train()

    return body


def timm_after(job):
    scheduler = CosineLRScheduler(job["optimizer"], EPOCHS, warmup_t=1, warmup_lr_init=0.001)
    return lambda epoch, train: (train(), scheduler.step(epoch + 1))


def evaluated_and_averaged(job):
    plateau, average = lr.ReduceLROnPlateau(job["optimizer"], "max", 0.5, 0), AveragedModel(job["model"])

    def body(epoch, train):
        job["model"].train()
        train()
        plateau.step(evaluate(job))
        average.update_parameters(job["model"])
        copy.deepcopy(job["model"]).train()[1].eval()
        if epoch == 1:
            set_rates(job, 0.004)

    return body


def own_scheduler(job):
    class Halving:
        def __init__(self, optimizer):
            self.optimizer = optimizer

        def step(self):
            set_rates(job, rates(self.optimizer)[0] / 2)

    scheduler = Halving(job["optimizer"])
    return lambda _, train: (train(), scheduler.step())


def frozen_before_the_loop(job):
    job["model"][1].requires_grad_(False).eval()
    return frozen_statistics(job)


BEFORE = [by_hand, by_hand_from_zero, only_in_the_last_epoch, by_hand_and_by_scheduler, timm_before, frozen_statistics]
AFTER = [timm_after, evaluated_and_averaged, own_scheduler, frozen_before_the_loop]


def in_pytorch(make):
    """Returns the weights and statistics after the real loop, and each epoch's highest rate."""
    job, highest = script(augment=False), []
    body = make(job)
    for epoch in range(EPOCHS):
        body(epoch, lambda: (highest.append(max(rates(job["optimizer"]))), train_in_pytorch(job)))
    return floats_of(job["model"]), highest


def floats_of(net):
    return {name: x for name, x in net.state_dict().items() if x.is_floating_point()}


def in_convoy(make, manual, **keywords):
    job = script(augment=False)
    body = make(job)
    loop = convoy.epochs(**job, **keywords, manual=manual)
    for epoch in loop:
        body(epoch, loop.train_epoch if manual else lambda: None)
    return floats_of(job["model"]), loop.run


@pytest.mark.parametrize(
    ("make", "manual"), [(m, True) for m in (*BEFORE, other_settings, timm_after)] + [(m, False) for m in AFTER]
)
def test_a_loop_trains_as_in_pytorch(make, manual):
    (ours, run), (theirs, highest) = in_convoy(make, manual), in_pytorch(make)
    torch.testing.assert_close(ours, theirs)
    assert torch.tensor([epoch.lr for epoch in run.history]).equal(torch.tensor(highest))  # as float32
    assert "convoy" not in map(sys.monitoring.get_tool, range(6))


def test_marked_rates_are_exact_and_the_job_file_repeats_them():
    _, run = in_convoy(by_hand, manual=True)
    assert [epoch.lr for epoch in run.history] == WARM_UP
    assert repeated(run) == run.digest


@pytest.mark.parametrize("make", BEFORE)
def test_without_the_mark_it_is_refused(make):
    with pytest.raises(convoy.BadInput, match=r"(?s)cannot tell.*manual=True.*loop\.train_epoch\(\)"):
        in_convoy(make, manual=False)


MODES = {
    "a layer": lambda net: net[1].eval(),
    "its attribute": lambda net: (net.train(), setattr(net[1], "training", False)),
    "the whole module": lambda net: net.eval(),
}


@pytest.mark.parametrize("manual", [False, True])
@pytest.mark.parametrize("change", MODES)
def test_a_later_change_of_mode_is_refused(change, manual):
    def make(job):
        return lambda epoch, train: (MODES[change](job["model"]) if epoch == 1 else None, train())

    with pytest.raises(convoy.BadInput, match=r"(?s)eval.*ended after epoch"):
        in_convoy(make, manual)


def test_unfreezing_the_statistics_is_refused():
    def make(job):
        job["model"][1].requires_grad_(False).eval()
        return lambda _, train: (job["model"].train(), train(), evaluate(job))

    with pytest.raises(convoy.BadInput, match=r"takes model\.1 out of eval mode"):
        in_convoy(make, manual=False)


def test_eval_mode_that_no_job_keeps_is_refused_before_training():
    for layer, remedy in (nn.BatchNorm2d(4), "freeze its weights"), (nn.Dropout(), "set its p to 0"):
        job = script()
        job["model"][2] = layer.eval()
        with pytest.raises(convoy.Unsupported, match=remedy):
            convoy.train(**job | {"optimizer": torch.optim.SGD(job["model"].parameters())})


def test_a_new_loader_is_refused_but_not_a_copy_of_the_best_model():
    job = script()
    net = best = job["model"]
    for _ in convoy.epochs(**job):
        best = copy.deepcopy(net)
    assert best is not net

    loader = job["data"]["train"]
    with pytest.raises(convoy.BadInput, match="given loader another object"):
        for _ in convoy.epochs(**job):
            loader = DataLoader(loader.dataset, 4)


def test_each_pass_has_one_mark():
    for calls, message in (0, "must call train_epoch"), (2, "once in each pass"):
        loop = convoy.epochs(**script(), manual=True)
        with pytest.raises(convoy.BadInput, match=message):
            for _ in loop:
                for _ in range(calls):
                    loop.train_epoch()
    with pytest.raises(convoy.BadInput, match="manual=True"):
        convoy.epochs(**script()).train_epoch()


@pytest.mark.parametrize("leaves_before_the_mark", [False, True])
def test_a_marked_loop_continues_with_the_top_of_its_next_epoch(leaves_before_the_mark):
    def run(leaves):
        job, seen = script(augment=False), []
        loop = convoy.epochs(**job, manual=True, out="run")
        for epoch in loop:
            job["optimizer"].param_groups[0]["lr"] *= 2
            if leaves and leaves_before_the_mark and epoch == 2:
                break
            loop.train_epoch()
            seen.append(epoch)
            job["optimizer"].param_groups[0]["lr"] *= 0.75
            if leaves and not leaves_before_the_mark and epoch == 1:
                break
        return seen, loop

    (first, _), (second, loop) = run(leaves=True), run(leaves=False)
    assert (first, second) == ([0, 1], [2, 3])
    assert [epoch.lr for epoch in loop.history] == pytest.approx([0.04 * 1.5**k for k in range(EPOCHS)])
