from pathlib import Path

import numpy as np
import pytest
from helpers import CLASSES

import convoy
from convoy._flags import arguments, with_published_model


class TorchDevice:
    """Is no text, but prints as one, like torch.device."""

    def __init__(self, name):
        self.name = name

    def __str__(self):
        return self.name


@pytest.mark.parametrize(
    ("flags", "want"),
    [
        ({"weight_decay": 1e-5, "seed": np.int64(2)}, ["--weight-decay=1e-05", "--seed=2"]),
        ({"pretrained": True, "decay_biases": False, "lr": None}, ["--pretrained=true", "--decay-biases=false"]),
        ({"data": Path("-a, b"), "class_": "--x"}, ["--data=-a, b", "--class=--x"]),
        ({"freeze": ["conv1", "bn*"], "resize": (32, 48)}, ["--freeze=conv1,bn*", "--resize=32x48"]),
        ({"intensity": [(0, 4095), (-1, 1)]}, ["--intensity=0:4095,-1:1"]),
        ({"intensity": (0, 4095), "bands": (4, 3, 2)}, ["--intensity=0:4095", "--bands=4,3,2"]),
        ({"label_column": ["a,b", "c"]}, ['--label-column=["a,b", "c"]']),
        ({"class_weights": {"é": np.float32(2)}}, ['--class-weights={"é": 2.0}']),
        ({"set": {"notes": "-a, b", "tags": ["x", "y"]}}, ["--set=notes=-a, b", '--set=tags=["x", "y"]']),
        ({"device": "gpu:1"}, ["--device=gpu:1"]),
        ({"device": "cuda"}, ["--device=gpu"]),
        ({"device": TorchDevice("cuda:0")}, ["--device=gpu"]),
        ({"device": TorchDevice("cpu")}, ["--device=cpu"]),
        ({"set": ["a=1,2", "b=3"]}, ["--set=a=1,2", "--set=b=3"]),
    ],
)
def test_keywords_become_flags(flags, want):
    assert arguments(flags) == want


@pytest.mark.parametrize("flags", [{"data": object()}, {"output": "text"}, {"validation": (np.eye(9), [1])}])
def test_unusable_keywords(flags):
    with pytest.raises(TypeError):
        arguments(flags)


def test_a_published_name_as_the_model():
    name = "timm/resnet18.a1_in1k"
    assert arguments(with_published_model({"model": name, "pretrained": True})) == [f"--weights={name}"]
    assert with_published_model({"model": "vgg11/4"}) == {"model": "vgg11/4"}
    with pytest.raises(convoy.BadInput, match="weights="):
        convoy.train(model=name, pretrained=False)


def test_the_program_reads_the_values(photos):
    run = convoy.train(
        data=photos,
        model="lenet-relu",
        epochs=1,
        threads=1,
        resize=(28, 32),
        weight_decay=1e-5,
        exclude=["1*.png", "2*.png"],
        class_weights={CLASSES[1]: 2},
        set={"notes": "--a, b: c", "tags": ["x", "y"], "augment.flip": True},
    )
    assert (run.notes, run.tags) == ("--a, b: c", ["x", "y"])
    assert run.train_examples + run.test_examples + run.get("validation_examples", 0) == 3 * 78
    assert run.summary().input == [3, 28, 32]


def test_low_rank_reaches_the_recipe(photos):
    run = convoy.train(data=photos, model="lenet-relu", epochs=1, threads=1, resize=28, low_rank=8)
    assert convoy.open(run.path).recipe.low_rank == 8
    with pytest.raises(convoy.BadInput, match="cannot be combined with local_steps"):
        convoy.train(low_rank=8, local_steps=4)


def test_the_device_reaches_each_command(photos):
    run = convoy.train(data=photos, model="lenet-relu", epochs=1, threads=1, resize=28, device=TorchDevice("cpu"))
    calls = [
        lambda device: convoy.train(data=photos, device=device),
        lambda device: run.predict(photos, device=device),
        lambda device: run.embed(photos, device=device),
        lambda device: run.evaluate(device=device),
        lambda device: run.calibrate(device=device),
        lambda device: convoy.compare(run, run, photos, device=device),
        lambda device: convoy.open(run.model_file, device=device).predict(photos),
    ]
    assert convoy.open(run.path, device="gpu:999").summary().input == [3, 28, 28]
    for call in calls:
        with pytest.raises(convoy.BadInput, match=r"--device gpu:999: .*the CPU computes the same results"):
            call("gpu:999")
    with pytest.raises(convoy.BadInput, match="can differ from CUDA's"):
        convoy.train(device=TorchDevice("cuda:1"))


def test_a_wrong_keyword_gets_the_programs_advice():
    with pytest.raises(convoy.BadInput, match="did you mean --epochs") as caught:
        convoy.train(epoch=1)
    assert (caught.value.exit_code, caught.value.kind) == (2, "bad_input")
