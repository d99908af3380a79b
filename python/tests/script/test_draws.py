"""Python stores draws of the random code that has no translation. All refusals of a script come at once."""

import collections
import os
import random
import shutil
import stat
from pathlib import Path

import numpy as np
import pytest
import torch
from helpers import program, stored_notes
from torch import nn
from torch.utils.data import DataLoader, Dataset, TensorDataset, random_split

import convoy

X = torch.randint(0, 200, (48, 1, 6, 6), generator=torch.Generator().manual_seed(1)) / 255
Y = torch.arange(48) % 2


class Mirrored(Dataset):
    """Its label says whether it has mirrored the image."""

    def __init__(self, coin=random.random):
        self.coin = coin

    def __len__(self):
        return len(X)

    def __getitem__(self, k):
        image = X[k].index_fill(2, torch.tensor(0), 1)
        return (image.flip(2), 1) if self.coin() < 0.5 else (image, 0)


def script(data, **keywords):
    torch.manual_seed(1)
    net = nn.Sequential(nn.Flatten(), nn.Linear(36, 2))
    optimizer = torch.optim.SGD(net.parameters(), 0.3)
    return {"model": net, "data": data, "optimizer": optimizer, "loss": nn.CrossEntropyLoss(), "epochs": 5} | keywords


def test_draws_have_their_labels_and_repeat_everywhere(addr):
    generator = np.random.default_rng()
    before = generator.bit_generator.state
    train, test = random_split(Mirrored(lambda: generator.random()), [36, 12], torch.Generator().manual_seed(1))
    data = {"train": DataLoader(train, 6, shuffle=True), "test": DataLoader(test, 6)}
    run = convoy.train(**script(data, draws=3, threads=1))
    assert generator.bit_generator.state == before
    assert run.test_accuracy == 1 and run.train_examples == 36 and "stores 3 draws" in stored_notes()
    assert "python_random_evaluation" in [caution.kind for caution in run.cautions]
    generator.random()
    assert convoy.submit(**script(data, draws=3, addr=addr)).wait().digest == run.digest
    assert program("train", f"--job={run.path}/job.yaml", "--workers=2")["digest"] == run.digest


def test_a_generator_without_a_seed_gets_a_caution():
    run = convoy.train(**script(DataLoader(Mirrored(random.SystemRandom().random), 6), threads=1))
    assert "python_unseeded_draws" in [caution.kind for caution in run.cautions]


def test_draws_that_do_not_fit_are_refused_before_they_are_written(monkeypatch):
    usage = collections.namedtuple("usage", "free")
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage(1_000_050_000))
    with pytest.raises(convoy.BadInput, match=r"16 draws .* GB free: store fewer with draws="):
        convoy.train(**script(DataLoader(Mirrored(), 6), epochs=99))
    assert not list(Path("runs").glob("*/*"))


def test_a_lone_loader_can_train_on_all_its_examples():
    loader = DataLoader(TensorDataset(X, Y), 6)
    held_out, whole = (convoy.train(**script(loader, threads=1, **more)) for more in ({}, {"validation": "none"}))
    assert held_out.train_examples < whole.train_examples == len(X)
    assert any("training images" in caution.text for caution in whole.cautions)


@pytest.mark.skipif(os.name == "nt", reason="Windows has no umask")
def test_the_file_of_examples_and_its_run_are_private():
    before = os.umask(0o002)
    try:
        convoy.train(data=(X, Y), model="lenet-relu", resize=28, epochs=1, threads=1, out="runs/first")
    finally:
        os.umask(before)
    (file,) = Path("runs/python-data").iterdir()
    modes = [stat.S_IMODE(path.stat().st_mode) for path in (file, file.parent, Path("runs/first"), Path("runs"))]
    assert modes == [0o600, 0o700, 0o700, 0o775]


def test_one_call_names_all_refused_objects():
    net = nn.Sequential(nn.Flatten(), nn.Linear(36, 2), nn.ELU())
    optimizer = torch.optim.LBFGS(net.parameters())
    uneven = DataLoader(TensorDataset(X, Y), batch_sampler=[[0], [1, 2], [3]])
    plateau = {"schedule": torch.optim.lr_scheduler.ReduceLROnPlateau(optimizer), "epochs": 2}  # which is not refused
    with pytest.raises(convoy.Unsupported, match="4 of the script's objects") as caught:
        convoy.train(model=net, data=uneven, optimizer=optimizer, loss=nn.MultiMarginLoss(), **plateau)
    assert all(name in str(caught.value) for name in ("LBFGS", "MultiMarginLoss", "the sampler list", "ELU"))
    assert (caught.value.submodule, caught.value.operator) == ("2", "elu")


def test_a_second_input_and_computed_weights_are_named():
    class Both(nn.Linear):
        def forward(self, image, age):
            return super().forward(image.flatten(1)) + age

    standardised = nn.utils.parametrizations.weight_norm(nn.Linear(36, 2))
    for net, cause in (
        (Both(36, 2), "the second input 'age'"),
        (nn.Sequential(nn.Flatten(), standardised), "computes weights"),
    ):
        with pytest.raises(convoy.Unsupported, match=cause):
            convoy.train(model=net, data=DataLoader(TensorDataset(X, Y), 6))


def test_a_multi_label_module_may_end_in_a_sigmoid():
    net, marks = nn.Sequential(nn.Flatten(), nn.Linear(36, 3), nn.Sigmoid()), (X[:, 0, 0, :3] > 0.4).float()
    with convoy.train(model=net, data=(X, marks), epochs=1, threads=1) as run:
        net.load_state_dict(run.state_dict())
        np.testing.assert_allclose(run.predict(X[:5]), net(X[:5]).detach(), atol=1e-5)
