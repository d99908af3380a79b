"""A job that cannot train on stored draws gets estimated steps for a script's own code, as in release 7."""

import random
from pathlib import Path

import pytest
import torch
from helpers import stored_notes
from PIL import Image
from torch import nn
from torch.utils.data import DataLoader
from torchvision import transforms as v1
from torchvision.datasets import ImageFolder

import convoy
from convoy import _augment as augment
from convoy._script import no_draws

TENSOR = augment.Seen((3, 32, 32), (-2, -2, -1), (3, 3, 4), torch.zeros(3, 32, 32), may_estimate=True)
DIGIT = augment.Seen((1, 28, 28), (0,), (255,), Image.new("L", (28, 28)), may_estimate=True)


def hidden(transform):
    return lambda image: transform(image)


@pytest.mark.parametrize(
    "own, seen, kind, wanted",
    [
        (hidden(v1.RandomErasing(scale=(0.1, 0.3))), TENSOR, "erasing", {"p": 0.5, "scale": [0.1, 0.3]}),
        (v1.Lambda(lambda x: x + torch.randn_like(x) / 2), TENSOR, "gaussian_noise", {"sigma": 0.1}),
        (lambda x: x.rotate(random.uniform(-20, 30)), DIGIT, "affine", {"degrees": [-30, 20]}),
        (hidden(v1.RandomAffine(0, (1 / 7, 0))), DIGIT, "affine", {"p": 1, "translate": [1 / 7, 0]}),
        (lambda x: x.rotate(random.choice([0, 90])), DIGIT, "choice", {"weights": [0.5, 0.5]}),
    ],
)
def test_estimated_steps(own, seen, kind, wanted):
    before = random.getstate(), torch.get_rng_state().tolist()
    (step,) = augment.steps(own, seen)
    assert step["type"] == kind and (random.getstate(), torch.get_rng_state().tolist()) == before
    for name, value in wanted.items():
        assert step[name] == pytest.approx(value, rel=0.1)


@pytest.mark.parametrize(
    "flags, job, wanted",
    [
        ({"folds": 0, "corrections": "none"}, "", False),
        ({"unlabelled_data": torch.zeros(2, 1, 4, 4)}, "", True),
        ({"corrections": Path("table.csv")}, "", True),
        ({"set": {"data.folds": 3}}, "", True),
        ({"set": {"data": {"folds": 3}}}, "", True),
        ({"set": ["teacher.from=runs/a"]}, "", True),
        ({}, "data: {folds: 3}", True),
        ({}, "teacher:\n  from: runs/a", True),
        ({}, "# teacher: runs/a\ndata:\n  folds: 0 # folds: 3", False),
        ({"folds": 0}, "data: {folds: 3}", False),
    ],
)
def test_settings_that_rule_draws_out(flags, job, wanted):
    Path("job.yaml").write_text(job)
    assert no_draws.applies(flags | {"job": "job.yaml"}, []) == wanted


def script(own=lambda x: x + torch.randn_like(x) / 20, **keywords):
    torch.manual_seed(1)
    for k in range(24):
        Path("photos", "ab"[k % 2]).mkdir(parents=True, exist_ok=True)
        v1.ToPILImage()(torch.rand(3, 8, 8)).save(f"photos/{'ab'[k % 2]}/{k}.png")
    data = DataLoader(ImageFolder("photos", v1.Compose([v1.ToTensor(), v1.Lambda(own)])), 4)
    return {"model": nn.Sequential(nn.Flatten(), nn.Linear(192, 2)), "data": data, "epochs": 1, "threads": 1} | keywords


def is_estimated(run):
    return any("gaussian_noise, with parameters estimated" in caution.text for caution in run.cautions)


def test_only_a_job_without_draws_gets_estimates():
    plain = convoy.train(**script())
    assert not is_estimated(plain) and "stores 2 draws" in stored_notes()
    assert not no_draws.applies({"resume": plain.path}, [])
    student = convoy.train(**script(teacher=plain.path))
    assert is_estimated(student) and no_draws.applies({"resume": student.path}, [])


def test_a_cross_validation_gets_estimates_or_the_refusal():
    convoy.train(**script(folds=2))
    assert "parameters estimated" in stored_notes()
    with pytest.raises(convoy.BadInput, match="has stored draws"):
        convoy.train(**script(lambda x: x * random.uniform(0.5, 1), folds=2))


def test_corrections_above_the_files_give_estimates():
    keywords = script()
    Path("photos/convoy-corrections.csv").write_text("file,label\na/0.png,b\n")
    assert is_estimated(convoy.train(**keywords))
    assert not no_draws.applies({"corrections": "none"}, ["photos/a/0.png"])
