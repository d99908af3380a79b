"""Loss objects, the ends and outputs of modules, and batch normalisation as a script has it."""

import functools
import json
import os
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
import torch
import torch.nn.functional as F
from helpers import program, stored_notes
from PIL import Image
from timm.loss import LabelSmoothingCrossEntropy
from torch import nn
from torchvision.ops import sigmoid_focal_loss

import convoy

LARGE = bool(os.environ.get("TEST_LARGE"))
RANDOM = torch.Generator().manual_seed(1)
TRAIN, BATCH, EPOCHS = 70, 16, 4  # 20 steps, of which each fifth is short
X = (torch.randint(128, (90, 3, 6, 6), generator=RANDOM) + torch.randint(128, (90, 3, 1, 1), generator=RANDOM)).byte()
CLASS = torch.randint(4, (90,), generator=RANDOM)
MARKS = (torch.rand(90, 4, generator=RANDOM) < 0.4).float()
COUNTS = torch.randint(5, (90, 4), generator=RANDOM).float()
W = torch.tensor([0.5, 3, 1, 0.2])


def network(outputs, *end):
    torch.manual_seed(1)
    return nn.Sequential(nn.Conv2d(3, 4, 3), nn.Tanh(), nn.Flatten(), nn.Linear(64, outputs), *end)


def train(net, y, **keywords):
    data = {"train": (X[:TRAIN], y[:TRAIN]), "test": (X[TRAIN:], y[TRAIN:])}
    usual = {"batch": BATCH, "epochs": EPOCHS, "threads": 1, "sampling": "sequential"}
    return convoy.train(
        model=net,
        data=data,
        optimizer=torch.optim.SGD(net.parameters(), 0.01),
        **usual | keywords,
    )


def assert_same_steps(net, y, loss, batch=BATCH, **keywords):
    run = train(net, y, loss=loss, batch=batch, **keywords)
    optimizer = torch.optim.SGD(net.parameters(), 0.01)
    for images, labels in list(zip(X[:TRAIN].split(batch), y[:TRAIN].split(batch), strict=True)) * EPOCHS:
        optimizer.zero_grad()
        loss(net(images / 255), labels).mean().backward()
        optimizer.step()
    ours = run.state_dict()
    error = max(float((ours[key] - x).abs().max()) for key, x in net.state_dict().items() if x.is_floating_point())
    print(f"largest difference {error:.1e}")
    assert error < 1e-5
    return run


class Focal(nn.CrossEntropyLoss):
    def forward(self, z, y):
        each = super().forward(z, y)
        return (W[y] * (1 - (-each).exp()) ** 1.5 * each).mean()


def own_binary_focal(z, y):
    each = F.binary_cross_entropy_with_logits(z, y, reduction="none", pos_weight=W[1])
    return (0.8 * (1 - (-each).exp()) ** 2 * each).mean()


CASES = {
    "weighted and smoothed": (nn.CrossEntropyLoss(W, label_smoothing=0.2), CLASS, 4),
    "summed NLL": (nn.NLLLoss(W, reduction="sum"), CLASS, 4, nn.LogSoftmax(1)),
    "multi-label": (nn.BCEWithLogitsLoss(W, pos_weight=W.flip(0)), MARKS, 4),
    "one logit": (nn.BCEWithLogitsLoss(pos_weight=W[1]), MARKS[:, :1], 1),
    "smooth L1": (nn.SmoothL1Loss(beta=0.3), COUNTS, 4),
    "softmax": (nn.CrossEntropyLoss(), CLASS, 4, nn.Softmax(1)),
    "focal": (Focal(reduction="none"), CLASS, 4),
    "weighted focal": (Focal(W, reduction="none", label_smoothing=0.1), CLASS, 4),
    "binary focal": (sigmoid_focal_loss, MARKS, 4),
    "focal logit": (functools.partial(sigmoid_focal_loss, alpha=0.7, gamma=3, reduction="mean"), MARKS[:, :1], 1),
    "weighted binary focal": (own_binary_focal, MARKS, 4),
    "weighted focal logit": (own_binary_focal, MARKS[:, :1], 1),
    "BCE": (nn.BCELoss(), MARKS, 4, nn.Sigmoid()),
    "more outputs": (F.cross_entropy, CLASS, 9),
    "ignored class": (nn.CrossEntropyLoss(ignore_index=2), CLASS, 4),
    "reduced by hand": (
        lambda z, y: F.cross_entropy(z, y, weight=W, reduction="none").mean(),
        CLASS,
        4,
    ),
    "NLL": (F.nll_loss, CLASS, 4, nn.LogSoftmax(1)),
    "own NLL": (lambda p, y: F.nll_loss(p.log(), y), CLASS, 4, nn.Softmax(1)),
    "sigmoid": (nn.CrossEntropyLoss(), CLASS, 4, nn.Sigmoid()),
    "timm": (LabelSmoothingCrossEntropy(0.1), CLASS, 4),
    "one probability": (
        lambda p, y: F.binary_cross_entropy(p[:, 0], y),
        MARKS[:, 0],
        1,
        nn.Sigmoid(),
    ),
    "one-hot": (nn.BCEWithLogitsLoss(pos_weight=W), F.one_hot(CLASS).float(), 4),
    "one-hot pair": (nn.BCELoss(), F.one_hot(CLASS % 2).float(), 2, nn.Sigmoid()),
    "soft margin": (nn.MultiLabelSoftMarginLoss(W, reduction="sum"), MARKS, 4),
    "MSE": (nn.MSELoss(), COUNTS[:, :1], 1),
    "bounded MSE": (nn.MSELoss(reduction="sum"), COUNTS[:, :1] / 5, 1, nn.Sigmoid()),
    "L1": (nn.L1Loss(), COUNTS, 4),
    "Huber": (nn.HuberLoss(delta=2), COUNTS, 4),
}


@pytest.mark.parametrize("name", list(CASES)[: None if LARGE else 8])
def test_twenty_steps_equal_pytorchs(name, capsys):
    loss, y, *layers = CASES[name]
    net = network(*layers)
    run = assert_same_steps(net, y, loss, micro_batches=8)
    said = capsys.readouterr()
    print(name, said.out)
    if "count all examples alike" not in stored_notes():
        examples = len(X) - TRAIN if getattr(loss, "reduction", "") == "sum" else 1
        assert run.test_loss == pytest.approx(loss(net(X[TRAIN:] / 255), y[TRAIN:]).mean().item() / examples, rel=1e-4)
    assert run.evaluate().test_loss == pytest.approx(run.test_loss)
    assert not [caution for caution in run.cautions if caution.kind.endswith("_loss")]
    assert program("train", f"--job={run.path}/job.yaml", "--workers=3")["digest"] == run.digest


def test_a_loss_may_differ_by_a_constant():
    def divergence(z, y):
        return F.kl_div(z.log_softmax(1), 0.05 + 0.8 * F.one_hot(y, 4), reduction="batchmean")

    assert_same_steps(network(4), CLASS, divergence)
    assert "its values differ" in stored_notes()


def test_a_regression_answers_in_its_units():
    net = network(4)
    with assert_same_steps(net, COUNTS, nn.MSELoss()) as run:
        answers = net(X[TRAIN:] / 255).detach()
        np.testing.assert_allclose(run.predict(X[TRAIN:]), answers, atol=1e-4)
    assert run.test_metrics.mae == pytest.approx((answers - COUNTS[TRAIN:]).abs().mean().item(), rel=1e-4)


class Ranked(nn.CrossEntropyLoss):
    def forward(self, z, y):
        return super().forward(z, y).topk(2).values.mean()


@pytest.mark.parametrize(
    ("loss", "net", "message"),
    [
        (Ranked(reduction="none"), network(4), "Ranked: on 4 outputs"),
        (nn.MultiMarginLoss(), "lenet", "MultiMarginLoss"),
        (nn.CrossEntropyLoss, "lenet", "is a class"),
        (nn.NLLLoss(), network(4), "takes a log_softmax, but the network returns raw"),
        (nn.BCEWithLogitsLoss(), network(1, nn.Sigmoid()), "returns a sigmoid"),
        (nn.CrossEntropyLoss(W), network(5), "on 5 outputs"),
        (None, network(4, nn.Softmax(1)), "give loss="),
    ],
)
def test_refusals(loss, net, message):
    randomness = torch.get_rng_state()
    with pytest.raises(convoy.Unsupported, match=message):
        convoy.train(model=net, data=(X, CLASS), loss=loss)
    assert torch.equal(randomness, torch.get_rng_state())


def test_class_weights_in_order():
    by_name = {str(k): weight for k, weight in enumerate(W.tolist())}
    assert len({train(network(4), CLASS, class_weights=weights).digest for weights in (W, by_name)}) == 1


def normalised():
    torch.manual_seed(1)
    blocks = [nn.Sequential(nn.Conv2d(c, 8, 3, padding=1), nn.BatchNorm2d(8), nn.Tanh()) for c in (3, 8, 8)]
    return nn.Sequential(*blocks, nn.Flatten(), nn.Linear(288, 4))


@pytest.mark.parametrize(("frozen", "resting", "batch"), [((0, 1, 2), (), 23), ((0, 2), (0,), 4)])
def test_frozen_normalisations_measure_their_batches(frozen, resting, batch):
    net = normalised()
    for block in frozen:
        net[block].requires_grad_(False).train(block not in resting)
    assert_same_steps(net, CLASS, F.cross_entropy, batch)
    said = stored_notes()
    assert "batch normalisation" not in said and "eval mode" not in said and "so the defaults" not in said


def without_weights():
    torch.manual_seed(1)
    twice = nn.InstanceNorm2d(8)
    norms = nn.BatchNorm2d(8, affine=False), twice, nn.GroupNorm(2, 8, affine=False), twice
    blocks = [(nn.Conv2d(8, 8, 3, padding=1, bias=False), norm, nn.Tanh()) for norm in norms]
    head = nn.Flatten(), nn.LayerNorm(288, elementwise_affine=False), nn.Linear(288, 4)
    return nn.Sequential(nn.BatchNorm2d(3, affine=False), nn.Conv2d(3, 8, 1), *sum(blocks, ()), *head)


def test_normalisations_without_weights_take_pytorchs_steps():
    assert_same_steps(without_weights(), CLASS, F.cross_entropy)


def test_normalisations_without_weights_get_none_from_the_defaults():
    net, job = without_weights(), {"data": (X, CLASS), "epochs": 2, "threads": 1}
    net.load_state_dict(convoy.train(model=net, **job).state_dict())
    assert net[0].running_mean.all()
    with pytest.raises(ValueError, match="which the module lacks"):
        convoy.train(model=net, freeze="1", **job).state_dict()


class Idioms(nn.Module):
    def __init__(self, second_head):
        super().__init__()
        self.conv, self.fc, self.second = (
            nn.Conv2d(3, 4, 6),
            nn.Linear(4, 4),
            second_head,
        )

    def forward(self, x):
        features = F.dropout(self.conv(x).squeeze().view(BATCH, -1))
        return self.second(features), self.fc(features)


def test_the_reduction_of_a_loss_is_not_guessed():
    with pytest.raises(convoy.BadInput, match=r"no reduction.*\.mean\(\), or \.sum\(\)"):
        convoy.train(model=network(4), data=(X, CLASS), loss=nn.CrossEntropyLoss(reduction="none"), epochs=1)


def test_idioms_of_scripts(capsys):
    train(Idioms(nn.Identity()), CLASS)
    said = capsys.readouterr().err
    assert "the loss gets output[1]" in stored_notes() and "F.dropout drops values in your evaluation" in said
    with pytest.raises(convoy.Unsupported, match="different heads"):
        train(Idioms(nn.Linear(4, 4)), CLASS)


def test_a_tables_label_is_the_output():
    Path("set").mkdir()
    for i, image in enumerate(X):
        Image.fromarray(image.permute(1, 2, 0).numpy()).save(f"set/{i}.png")
    Path("set/train.csv").write_text("file,label\n" + "".join(f"{i}.png,{2 if i % 9 else 10}\n" for i in range(len(X))))
    net = network(12)
    run = convoy.train(model=net, data="set", epochs=10, threads=1)
    net.load_state_dict(run.state_dict())
    assert run.class_names == [str(k) for k in range(12)] and net(X / 255).mean(0).argmax() == 2
    assert run.evaluate(data="set").test_loss == pytest.approx(run.test_loss)


def test_an_unknown_normalisation_gets_a_caution(capsys):
    def is_cautioned(**keywords):
        run = convoy.train(model=net, data=(X, CLASS), pretrained=True, epochs=1, threads=1, **keywords)
        return any("mean= and std=" in caution.text for caution in run.cautions)

    net = network(4)
    convoy.convert(net, "folder", resize=6, pretrained=True)
    assert "mean= and std=" in capsys.readouterr().err
    assert is_cautioned() and not is_cautioned(mean=0, std=1)
    net.config = SimpleNamespace(name_or_path=".")
    Path("preprocessor_config.json").write_text(json.dumps({"image_mean": 0.5, "image_std": 0.25}))
    assert "input.std=[0.25]" in (convoy.convert(net, "folder", resize=6) / "config.json").read_text()
