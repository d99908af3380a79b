"""`for epoch in convoy.epochs(…)` keeps a script's outer loop."""

import copy
import os
import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest
import torch
from helpers import TINY, ended, program, programs, until
from torch import nn, optim
from torch.optim import lr_scheduler as lr
from torch.utils.data import DataLoader, Dataset
from torchvision import transforms

import convoy

EPOCHS, STEPS, BATCH = 4, 3, 8


class Stripes(Dataset):
    """Noise with a bright column, whose place is the class."""

    def __init__(self, count, transform=None):
        self.labels, self.transform = torch.arange(count) % 3, transform
        self.images = torch.randint(0, 90, (count, 1, 8, 8), generator=torch.Generator().manual_seed(count))
        self.images[range(count), :, :, 2 * self.labels + 1] += 160

    def __len__(self):
        return len(self.labels)

    def __getitem__(self, i):
        image = self.images[i] / 255
        return self.transform(image) if self.transform else image, self.labels[i]


def script(augment=True, epochs=EPOCHS):
    """Returns the keywords of a new script, which are the same each time."""
    torch.manual_seed(1)
    net = nn.Sequential(nn.Conv2d(1, 4, 3), nn.BatchNorm2d(4), nn.Tanh(), nn.Flatten(), nn.Linear(144, 3))
    groups = [{"params": net[:2].parameters()}, {"params": net[4].parameters()}]
    training = Stripes(STEPS * BATCH, transforms.RandomCrop(8, padding=1) if augment else None)
    return {
        "model": net,
        "optimizer": optim.SGD(groups, 0.02, momentum=0.9, weight_decay=0.01),
        "data": {"train": DataLoader(training, BATCH, shuffle=augment), "test": DataLoader(Stripes(9), 9)},
        "loss": nn.CrossEntropyLoss(),
        "epochs": epochs,
        "threads": 1,
    }


def with_cosine():
    job = script()
    return job | {"schedule": lr.CosineAnnealingLR(job["optimizer"], EPOCHS)}


def rates(optimizer):
    return [group["lr"] for group in optimizer.param_groups]


def train_in_pytorch(job):
    for images, labels in job["data"]["train"]:
        job["optimizer"].zero_grad()
        job["loss"](job["model"](images), labels).backward()
        job["optimizer"].step()


def repeated(run):
    """Trains the run's job file without Python."""
    return program("train", "--job", run.path / "job.yaml", "--threads=1", "--no-progress")["digest"]


@pytest.fixture(scope="module")
def cosine_digest(tmp_path_factory):
    return convoy.train(**with_cosine(), out=tmp_path_factory.mktemp("runs") / "run").digest


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("steps_it", [False, True])
def test_a_loop_that_decides_nothing_gives_the_digest_of_one_call(cosine_digest, steps_it):
    job = with_cosine()
    net, parameters = job["model"], list(job["model"].parameters())
    loop, seen = convoy.epochs(**job), []
    for epoch in loop:
        seen.append(epoch)
        ((images, labels),) = job["data"]["test"]
        assert job["loss"](net.eval()(images), labels).item() == pytest.approx(loop.history[-1].test_loss, rel=1e-4)
        assert rates(job["optimizer"]) == pytest.approx([loop.history[-1].lr] * 2, rel=1e-5)
        if steps_it:
            job["schedule"].step()
    assert seen == list(range(EPOCHS))
    assert {type(epoch) for epoch in seen} == {int}
    assert all(a is b for a, b in zip(parameters, net.parameters(), strict=True))
    assert loop.run.digest == cosine_digest
    assert "changes" not in (loop.run.path / "job.yaml").read_text()


def test_a_scheduler_by_step_shows_the_rates_of_the_real_loop():
    job, real = script(), script()
    for one in job, real:
        one["schedule"] = lr.OneCycleLR(one["optimizer"], [0.05, 0.01], total_steps=EPOCHS * STEPS)
    digest = convoy.train(**real).digest
    loop = convoy.epochs(**job)
    for _ in loop:
        for _ in range(STEPS):
            real["optimizer"].step()
            real["schedule"].step()
        assert rates(job["optimizer"]) == job["schedule"].get_last_lr() == rates(real["optimizer"])
    assert loop.run.digest == digest


def test_new_rates_train_as_in_pytorch_and_the_job_file_repeats_them(addr):
    def body(job, plateau, epoch):
        plateau.step(1.0)  # it halves both rates after each epoch but the first
        if epoch in (0, 2):
            job["optimizer"].param_groups[0]["lr"] = 0.03 * epoch

    job, real = script(augment=False), script(augment=False)
    plateaus = [lr.ReduceLROnPlateau(one["optimizer"], factor=0.5, patience=0) for one in (job, real)]
    loop, highest = convoy.epochs(**job, schedule=plateaus[0]), []
    for epoch in loop:
        train_in_pytorch(real)
        for ours, theirs in zip(job["model"].parameters(), real["model"].parameters(), strict=True):
            torch.testing.assert_close(ours, theirs)
        highest.append(max(rates(real["optimizer"])))
        body(job, plateaus[0], epoch)
        body(real, plateaus[1], epoch)
    assert [epoch.lr for epoch in loop.run.history] == pytest.approx(highest)
    assert repeated(loop.run) == loop.run.digest
    assert convoy.submit(job=loop.run.path / "job.yaml", addr=addr).wait().digest == loop.run.digest
    program("job", "verify", loop.run.path)


def test_break_ends_the_run_and_the_same_loop_continues_it(cosine_digest, capsys):
    job = with_cosine() | {"out": "run"}
    loop = convoy.epochs(**job)
    for epoch in loop:
        if epoch == 1:
            break
    assert not programs()
    assert (loop.run.phase, loop.run.epochs) == ("finished", 2)
    assert Path("run/report.html").exists()
    assert repeated(loop.run) == loop.run.digest
    loop.run.evaluate(split="test")
    assert "unfinished" not in capsys.readouterr().err

    for epoch in convoy.epochs(**job):
        assert epoch == 2
        break
    restarted = with_cosine()
    again = convoy.epochs(**restarted, out="run")
    assert list(again) == [3]
    assert rates(restarted["optimizer"]) == pytest.approx([again.history[-1].lr] * 2, rel=1e-5)
    assert (again.run.digest, len(again.history)) == (cosine_digest, EPOCHS)
    assert list(convoy.epochs(**with_cosine(), out="run")) == []


@pytest.mark.parametrize("error", [KeyboardInterrupt, ZeroDivisionError])
def test_an_exception_leaves_a_run_that_resumes(cosine_digest, error):
    loop = convoy.epochs(**with_cosine())
    with pytest.raises(error):
        for _ in loop:
            raise error
    assert not programs()
    assert convoy.train(resume=loop.run.path, threads=1).digest == cosine_digest


def test_resume_takes_the_module_and_gives_the_optimizer_the_runs_rates():
    job = script()
    loop = convoy.epochs(**job, out="run", manual=True)
    for _ in loop:
        loop.train_epoch()
        job["optimizer"].param_groups[1]["lr"] = 0.005
        job["model"].load_state_dict(script()["model"].state_dict())
        break
    with pytest.raises(convoy.BadInput, match=r"has another run.*epochs\(resume="):
        list(convoy.epochs(**job, out="run"))
    new = script()
    for _ in convoy.epochs(resume="run", model=new["model"], optimizer=new["optimizer"], threads=1):
        assert rates(new["optimizer"]) == [0.02, 0.005]
    torch.testing.assert_close(new["model"].state_dict(), convoy.open("run").state_dict(), rtol=0, atol=0)


def test_changes_that_the_job_cannot_follow_are_refused():
    job = script(epochs=12)
    net, optimizer, loader = job["model"], job["optimizer"], job["data"]["train"]
    changes = {
        "the module's weights": lambda: net[4].bias.data.zero_(),
        "model.0.weight.requires_grad from True to False": lambda: net[0].requires_grad_(False),
        "model.1.momentum": lambda: setattr(net[1], "momentum", 0.2),
        "'weight_decay'] from 0.01 to 0.1": lambda: optimizer.param_groups[1].update(weight_decay=0.1),
        "what the loss computes": lambda: setattr(job["loss"], "weight", torch.tensor([1.0, 1, 5])),
        "dataset.labels": lambda: loader.dataset.labels.numpy().put(0, 2),
        "the attributes of data['test'].dataset": lambda: setattr(job["data"]["test"].dataset, "noise", 0.1),
        "batch_sampler.batch_size from 8 to 4": lambda: setattr(loader.batch_sampler, "batch_size", 4),
        "dataset.transform.padding": lambda: setattr(loader.dataset.transform, "padding", 2),
        "1.running_mean": lambda: net[1].reset_running_stats(),
        "another optimizer": lambda: optim.Adam(net.parameters()),
        "the optimizer's state": lambda: optimizer.load_state_dict(optimizer.state_dict()),
        "the number of parameter groups": lambda: optimizer.add_param_group({"params": nn.Linear(1, 1).weight}),
    }
    for cause, change in changes.items():
        loop = convoy.epochs(**job)
        with pytest.raises(convoy.BadInput, match=r"ended after epoch 1.*resume=") as refusal:
            for _ in loop:
                change()
        assert cause in str(refusal.value)
        assert not programs()
    assert convoy.train(resume=loop.run.path, threads=1).epochs == 12


def test_a_loss_that_reads_the_epoch_is_refused():
    epoch = 0
    job = script() | {"loss": lambda z, y: nn.functional.cross_entropy(z, y, label_smoothing=0.1 * (epoch > 0))}
    with pytest.raises(convoy.BadInput, match="what the loss computes"):
        for epoch in convoy.epochs(**job):  # noqa: B007
            pass


def test_refusals_come_before_the_loop():
    with pytest.raises(convoy.BadInput, match="several models"):
        convoy.epochs(**script(), folds=3)
    with pytest.raises(convoy.Unsupported):
        convoy.epochs(model=nn.Sequential(nn.Flatten(), nn.Linear(784, 10), nn.Softshrink()))


def test_a_built_in_model_and_a_lazy_module(photos):
    loop = convoy.epochs(data=photos, **TINY)
    assert [len(loop.history) for _ in loop] == [1, 2, 3]
    net = nn.Sequential(nn.LazyConv2d(4, 3), nn.LazyBatchNorm2d(), nn.Flatten(), nn.LazyLinear(3))
    job = script(epochs=2) | {"model": net, "optimizer": optim.Adam(net.parameters())}
    outputs = [net.eval()(torch.ones(1, 1, 8, 8)).tolist() for _ in convoy.epochs(**job)]
    assert outputs[0] != outputs[1]


def test_repeated_calls_get_a_note(capsys):
    job = script(epochs=1)
    start = copy.deepcopy(job["model"].state_dict())
    job["model"].load_state_dict(convoy.train(**job).state_dict())
    convoy.train(**job, seed=2)
    assert "convoy.epochs" not in capsys.readouterr().err
    convoy.train(**job)
    assert "convoy.epochs" in capsys.readouterr().err
    job["model"].load_state_dict(start)
    convoy.train(**job)
    assert "convoy.epochs" not in capsys.readouterr().err


@pytest.mark.skipif(os.name != "posix", reason="needs signals")
@pytest.mark.parametrize("how", ["interrupt", "kill the script", "kill the program"])
def test_signals_leave_a_run_that_resumes_and_no_process(photos, how):
    job = TINY | {"data": str(photos), "epochs": 6, "batch": 1}
    code = f"""
import convoy, signal, sys
signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background job inherits SIG_IGN
for epoch in convoy.epochs(out="run", no_progress=True, **{job!r}):
    print(epoch, flush=True)
    sys.stdin.readline()
"""
    with subprocess.Popen([sys.executable, "-X", "utf8", "-c", code], stdin=-1, stdout=-1, bufsize=0) as python:
        assert python.stdout.readline() == b"0\n"
        (child,) = programs(python.pid)
        if how == "interrupt":  # the signal comes while the next epoch trains, or in the body after it
            python.stdin.write(b"\n")
            until(lambda: program("job", "status", "run")["training_steps"] > 270)
            python.send_signal(signal.SIGINT)
            python.wait()
        else:
            (child if how == "kill the program" else psutil.Process(python.pid)).kill()
    assert python.returncode != 0
    until(lambda: ended(child))
    assert convoy.train(resume="run", threads=1).digest == convoy.train(**job).digest
