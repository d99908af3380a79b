"""A module as `model=`: what stays untouched, the defaults, the way back, and the other features."""

import copy
import json
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import timm
import torch
from helpers import CLASSES, PATIENCE, program, stored_notes
from PIL import Image
from torch import nn

import convoy

QUICK = {"epochs": 2, "threads": 1}


class Net(nn.Module):
    """Has an unused layer, a second name for another, and tensors whose names or shapes no layer of Convoy has."""

    def __init__(self):
        super().__init__()
        self.backbone = nn.Sequential(nn.Conv2d(3, 8, (3, 5), 2), nn.BatchNorm2d(8, momentum=0.001), nn.ReLU())
        self.first = self.backbone[0]
        self.mix, self.gain = nn.Linear(4, 4), nn.Parameter(torch.ones(8, 1, 1))
        self.drop, self.unused, self.head = nn.Dropout2d(0.1), nn.Linear(2, 2), nn.Linear(8, len(CLASSES))

    def forward(self, x):
        a, b = self.drop(self.backbone(x)).chunk(2, 1)
        b = b * self.mix(b.movedim(1, -1)).movedim(-1, 1).sigmoid()
        return self.head((self.gain * torch.channel_shuffle(torch.cat([a, b], 1), 2)).mean((2, 3)))


@pytest.fixture
def net():
    torch.manual_seed(1)
    return Net()


def same(a, b):
    return list(a) == list(b) and all(torch.equal(a[key], b[key]) for key in a)


def pixels(files):
    return torch.tensor(np.stack([Image.open(file) for file in files])).permute(0, 3, 1, 2) / 255


def test_there_and_back(net, photos, files, capsys):
    before, randomness = copy.deepcopy(net.eval().state_dict()), torch.get_rng_state()
    job = {"data": photos, "mean": (0.5, 0.4, 0.3), "std": 0.25, "out": "run", "threads": 1, "epochs": 10}
    run = convoy.train(model=net, **job)
    assert same(net.state_dict(), before) and not net.training and torch.equal(torch.get_rng_state(), randomness)
    assert run.test_accuracy > 0.7
    assert "look untrained" in capsys.readouterr().err
    for fact in "3×12×16, normalised by mean [0.5 0.4 0.3]", "2 micro-batches of 16", "momentum 0.1":
        assert fact in stored_notes()
    assert convoy.train(model=net, **job).digest == run.digest and "epoch 0/" not in capsys.readouterr().err
    assert program("train", "--job=run/job.yaml", "--workers=2")["digest"] == run.digest

    net.load_state_dict(convoy.open("run").state_dict(), strict=True)
    scores = net((pixels(files) - torch.tensor(job["mean"]).view(3, 1, 1)) / job["std"]).softmax(1)
    with run:
        np.testing.assert_allclose(run.predict(files), scores.detach(), atol=1e-5)
    assert same(convoy.open("run/model.safetensors").state_dict(net), run.state_dict())
    with pytest.raises(convoy.BadInput, match="has another run"):
        convoy.train(model=net, **job)
    for later in {"resume": run, "epochs": 11}, {"weights": run, "data": photos, "epochs": 1}:
        net.load_state_dict(convoy.train(**later, threads=1).state_dict(), strict=True)


def test_frozen_layers_and_grey_images(net):
    net.backbone.requires_grad_(False)
    net.gain.requires_grad_(False)
    data = torch.randint(256, (60, 8, 9), dtype=torch.uint8), torch.arange(60) % 3
    trained = convoy.train(model=net, data=data, **QUICK).state_dict()
    changed = [key for key, tensor in net.state_dict().items() if not torch.equal(tensor, trained[key])]
    assert changed == ["mix.weight", "mix.bias", "head.weight", "head.bias"]
    assert "keeps its running statistics" in stored_notes()


def test_an_effort_trains_the_module_on_the_images_own_size(net):
    data = torch.randint(256, (60, 8, 9), dtype=torch.uint8), torch.arange(60) % 3
    run = convoy.train(model=net, data=data, effort=1, **QUICK)
    assert "type: muon" in (run.path / "job.yaml").read_text()
    net.load_state_dict(run.state_dict(), strict=True)


def test_lazy_layers_follow_the_seed(photos):
    net = nn.Sequential(nn.LazyConv2d(4, 3), nn.LazyBatchNorm2d(), nn.Flatten(), nn.LazyLinear(3), nn.LogSoftmax(1))
    first, second = (convoy.train(model=net, data=photos, set={"input.pad": 1}, **QUICK) for _ in range(2))
    assert first.digest == second.digest and net[0].has_uninitialized_params()
    assert convoy.summary(net, input=(3, 14, 18)).layers == first.summary().layers
    net.load_state_dict(first.state_dict(), strict=True)


def test_a_cluster_and_a_folder_give_one_digest(net, photos, addr):
    run = convoy.train(model=net, data=photos, **QUICK)
    job = convoy.submit(model=net, data=photos, epochs=2, addr=addr, timeout=f"{PATIENCE}s")
    assert same(job.state_dict(), run.state_dict()) and job.digest == run.digest
    convoy.convert(net, "folder", resize=(12, 16))
    assert program("train", "--weights=folder", f"--data={photos}", "--epochs=2", "--out=cli")["digest"] == run.digest
    assert same(convoy.open("cli").state_dict(), run.state_dict())


def test_folds_and_teachers(net, photos):
    teacher = convoy.train(model=net, data=photos, folds=2, epochs=15, threads=1)
    assert teacher.cross_validation.pooled_accuracy > 0.7
    student = convoy.train(model=net, data=photos, teacher=convoy.train(model=net, data=photos, **QUICK), **QUICK)
    net.load_state_dict(student.state_dict(), strict=True)


def test_timm_gives_the_input_and_trained_weights_are_recognised():
    def config():
        return json.loads((convoy.convert(net, "folder", overwrite=True) / "config.json").read_text())

    net = timm.create_model("test_resnet", pretrained_cfg_overlay={"input_size": (3, 40, 48), "crop_pct": 0.9})
    fresh = config()
    assert {"input.resize=40x48", "input.crop_pct=0.9", "input.mean=[0.5, 0.5, 0.5]"} < set(fresh["input"])
    for weight in net.parameters():
        weight.data += weight.data[0].clone()
    with pytest.raises(convoy.BadInput, match="has another model"):
        convoy.convert(net, "folder")
    assert not fresh["pretrained"] and config()["pretrained"]
    convoy.convert(net, "folder")  # the same weights


def test_mistakes(net, photos):
    Path("mine").mkdir()
    Path("mine/config.json").touch()
    for message, call in {
        "3 outputs, but the data has 10 classes": lambda: convoy.train(model=net),
        "'backbone.0'.* fails on images of 3×2×2": lambda: convoy.train(model=net, data=photos, resize=2),
        "mean= and std=": lambda: convoy.train(model=net, data=photos, mean=0.5),
        "leave out one": lambda: convoy.train(model=net, weights="other"),
        "want sides": lambda: convoy.convert(net, "folder", resize="large"),
        "name a new folder": lambda: convoy.convert(net, "mine"),
    }.items():
        with pytest.raises(convoy.BadInput, match=message):
            call()
    assert [path for path in Path().rglob("*") if path.is_file()] == [Path("mine/config.json")]


def test_the_check_finds_a_wrong_rule(net, monkeypatch):
    from convoy._torch import operators, table

    net.gain.data.zero_()  # with its own weights, the module would hide all layers before this one
    monkeypatch.setitem(table.RULES, "relu", lambda call, x: operators._leaky_relu(call, x, 0.01))
    with pytest.raises(convoy.Unsupported, match="would differ from PyTorch's"):
        convoy.convert(net, "folder", resize=12)


def test_torch_stays_optional():
    code = "import sys, convoy; convoy.summary('lenet'); sys.exit('torch' in sys.modules)"
    subprocess.run([sys.executable, "-c", code], check=True)
