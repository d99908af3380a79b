"""A script's loaders and transforms go in as they are, and its own evaluation agrees with the run's."""

import gc
import io
import json
import os
import pickle
import random
import re
import shutil
import sys
import tracemalloc
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import torch
from helpers import stored_notes
from PIL import Image, ImageOps
from torch import nn
from torch.utils.data import (
    ConcatDataset,
    DataLoader,
    Dataset,
    Subset,
    SubsetRandomSampler,
    TensorDataset,
    random_split,
)
from torchvision import transforms as T
from torchvision.datasets import ImageFolder
from torchvision.models import ResNet18_Weights
from torchvision.transforms import v2

import convoy
from convoy import _generators
from convoy._data import forked
from convoy._handover import on_disk
from convoy._script import storage
from convoy._script.readers import JobReader

MEAN, STD = [0.4, 0.5, 0.45], [0.2, 0.25, 0.3]
NORMALISE = [T.ToTensor(), T.Normalize(MEAN, STD, inplace=True)]
CUSTOM = {"input.normalize": "custom", "input.mean": str(MEAN), "input.std": str(STD)}
X = torch.randint(0, 256, (40, 3, 8, 8), dtype=torch.uint8, generator=torch.Generator().manual_seed(1))
Y = torch.arange(40) % 3


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """Has photos of different sizes."""
    top, draws = tmp_path_factory.mktemp("photos"), np.random.default_rng(1)
    for k in range(48):
        place = top / ("test" if k % 4 == 0 else "train") / "abc"[k % 3]
        place.mkdir(parents=True, exist_ok=True)
        image = Image.fromarray(draws.integers(0, 256, (6, 6, 3), dtype=np.uint8))
        image.resize(tuple(draws.integers(20, 40, 2))).save(place / f"{k}.png")
    return top


class Own(Dataset):
    def __init__(self, read, count=40):
        self.read, self.count = read, count

    def __len__(self):
        return self.count

    def __getitem__(self, k):
        return self.read(k)


def small(*steps):
    """Its transforms are in no attribute."""
    return Own(lambda k: (T.Compose(steps)(Image.fromarray(X[k].permute(1, 2, 0).numpy())), Y[k]))


def network(channels=3, outputs=3):
    torch.manual_seed(1)
    return nn.Sequential(nn.Conv2d(channels, 4, 3), nn.ReLU(), nn.Flatten(), nn.LazyLinear(outputs))


def keys_of(data, **flags):
    reader = JobReader(flags := {"data": data, "model": network(), **flags})
    with on_disk(flags, reader=reader) as plain:
        return dict(setting.split("=", 1) for setting in reader.complete(plain, ".")["set"])


def trained(net, data, test, tolerance=1e-5, **flags):
    """Checks that the module, the run, evaluate and predict all give the test tensors the same answers."""
    x, y = map(torch.cat, zip(*test, strict=True))
    net(x)
    with convoy.train(model=net, data=data, epochs=2, threads=1, **flags) as run:
        net.load_state_dict(run.state_dict())
        logits = net.eval()(x).detach()
        loss = pytest.approx(float(nn.functional.cross_entropy(logits, y)), abs=tolerance)
        assert run.test_loss == loss and run.evaluate(data=test).test_loss == loss
        assert np.allclose(run.predict(list(x)), logits.softmax(1), atol=tolerance)
    return run, logits.softmax(1)


@pytest.mark.parametrize("lossless", [True, False])
def test_photos_are_predicted_as_they_were_tested(folder, lossless, monkeypatch):
    if not lossless:
        monkeypatch.setattr(storage, "LOSSLESS_BYTES", 0)
    train = ImageFolder(
        folder / "train", T.Compose([T.Resize(18), T.RandomCrop(13), T.RandomVerticalFlip(), *NORMALISE])
    )
    test = ImageFolder(folder / "test", T.Compose([T.Resize(16), T.CenterCrop(13), *NORMALISE]))
    data = {"train": DataLoader(train, 5, shuffle=True, drop_last=True), "test": DataLoader(test, 7)}
    run, want = trained(network(outputs=5), data, data["test"])
    with run:
        for images in [file for file, _ in test.samples], test, data["test"]:
            assert np.allclose(run.predict(images), want, atol=1e-5)
    assert run.class_names[:3] == ["a", "b", "c"] and run.training_steps == 2 * len(data["train"])
    assert ("compressed" in stored_notes()) != lossless


@pytest.mark.parametrize(
    "x",
    [T.Normalize(MEAN, STD)((X // 2 + 20) / 255), X.float(), X / 256, X / 255 / 255, (X > 99) * 3.0 - 1],
    ids=["normalised", "bytes", "256ths", "tiny", "binary"],
)
def test_ready_tensors_reach_the_module_unchanged(x, capsys):
    parts = random_split(TensorDataset(x, Y), [30, 10], torch.Generator().manual_seed(1))
    trained(network(), parts, DataLoader(parts[1]), tolerance=1e-4)
    assert "rounded" not in capsys.readouterr().err


def test_a_sampler_keeps_the_validation_images_out_and_submit_agrees(addr):
    def loader(part, *steps):
        return DataLoader(small(*steps, T.Resize(12), T.Pad(1), *NORMALISE), 8, sampler=SubsetRandomSampler(part))

    def script():
        net = network()
        net(torch.zeros(1, 3, 14, 14))
        optimizer = torch.optim.SGD(net.parameters(), 0.01, momentum=0.9)
        schedule = torch.optim.lr_scheduler.OneCycleLR(optimizer, 0.02, total_steps=8)
        return net, {"optimizer": optimizer, "schedule": schedule, "loss": nn.CrossEntropyLoss()}

    data = {"train": loader(range(10, 40), T.RandomRotation(9)), "val": loader(range(10))}
    net, recipe = script()
    run, _ = trained(net, data, data["val"], **recipe)
    assert run.evaluate(split="train").examples == 30
    net, recipe = script()
    assert convoy.submit(model=net, data=data, epochs=2, addr=addr, **recipe).wait().digest == run.digest


def test_a_loader_of_bgr_files_with_imagenets_numbers(folder):
    def bgr(file):
        return np.array(Image.open(io.BytesIO(Path(file).read_bytes())).resize((8, 8)))[..., ::-1].copy()

    steps = T.Compose([T.ToTensor(), T.Normalize([0.485, 0.456, 0.406], [0.229, 0.224, 0.225])])
    data = {split: DataLoader(ImageFolder(folder / split, steps, loader=bgr), 8) for split in ("train", "test")}
    run, want = trained(network(), data, data["test"])
    with run:
        assert np.allclose(run.predict([file for file, _ in data["test"].dataset.samples]), want, atol=1e-5)


def test_the_guides_script_before_and_after(folder):
    guide = (Path(__file__).parents[3] / "docs/guides/pytorch.md").read_text(encoding="utf-8")
    start, before, after, loop, marked = re.findall(r"```python\n(.*?)```", guide, re.DOTALL)[:5]
    shutil.copytree(folder, "photos")
    torch.manual_seed(1)
    exec(start + before, {})  # noqa: S102
    exec(start + after, names := {})  # noqa: S102
    ((x, y),) = names["test_loader"]
    with torch.no_grad():
        assert float(names["criterion"](names["net"].eval()(x), y)) == pytest.approx(names["run"].test_loss, rel=1e-3)
    exec(loop, names)  # noqa: S102
    assert float(names["loss"]) == pytest.approx(names["run"].test_loss, rel=1e-3) and Path("epoch-2.pt").exists()
    exec(marked, names)  # noqa: S102
    assert [epoch.lr for epoch in names["loop"].history] == [0.001, 0.002, 0.003]


def test_a_wrong_translation_stops_before_training(monkeypatch):
    monkeypatch.setattr(storage.Storage, "_photo_for", lambda _, image, calls: image[:, ::-1])
    with pytest.raises(convoy.BadInput, match=r"data\[\d+\]"):
        convoy.train(model=network(), data=DataLoader(small(*NORMALISE), 8), out="run")
    assert not Path("run").exists()


def by_hand(image):
    return torch.tensor((np.asarray(image.resize((12, 12)))[..., ::-1] / 255 - MEAN) / STD).permute(2, 0, 1).float()


@pytest.mark.parametrize(
    ("steps", "want"),
    [
        ([T.Resize((12, 10)), *NORMALISE], CUSTOM | {"input.resize": "12x10", "input.fit": "squash"}),
        ([T.Resize((16, 16)), T.CenterCrop(14), T.ToTensor()], {"input.fit": "squash", "input.crop_pct": "0.875"}),
        ([T.Resize((8, 8)), T.Pad(2), T.ToTensor()], {"input.resize": "8x8", "input.pad": "2"}),
        ([by_hand], CUSTOM | {"input.order": "bgr", "input.filter": "bicubic"}),
        (
            [v2.ToImage(), v2.Resize(12), v2.CenterCrop(12), v2.ToDtype(torch.float32, True), v2.Normalize(MEAN, STD)],
            CUSTOM | {"input.fit": "crop"},
        ),
        ([ResNet18_Weights.DEFAULT.transforms()], {"input.crop_pct": "0.875", "input.normalize": "imagenet"}),
        (
            [T.Resize((8, 8)), T.RandomCrop(8, 2), T.ToTensor(), v2.RandomHorizontalFlip(), lambda x: 2 * x - 1],
            {"augment.crop": "2", "augment.flip": "true", "input.mean": "[0.5]", "input.std": "[0.5]"},
        ),
    ],
)
def test_transforms_become_keys(folder, steps, want, capsys):
    assert keys_of(DataLoader(ImageFolder(folder / "test", T.Compose(steps)), 4)).items() >= want.items()
    assert "cannot repeat" not in capsys.readouterr().err


class OnDevice:
    def __init__(self, loader):
        self.loader = loader

    def __iter__(self):
        return ((x.view(-1, 3, 8, 8) / 127.5 - 1, y) for x, y in self.loader)


def test_wrappers_and_collate_functions_are_a_part_of_the_item():
    keys = keys_of(OnDevice(DataLoader(TensorDataset(X.flatten(1), Y), 7)), batch=5)
    assert keys["input.std"] == "[0.5]" and "batch" not in keys
    mix = v2.MixUp(alpha=0.3, num_classes=3)
    loader = DataLoader(small(*NORMALISE), 4, collate_fn=lambda items: mix(*torch.utils.data.default_collate(items)))
    assert keys_of(loader)["augment.mixup"] == "0.3"


def test_items_may_have_names_and_positions():
    def file(read):
        with on_disk({"data": Own(read)}) as flags:
            return Path(flags["data"]).name

    want = file(lambda k: (X[k], Y[k]))
    assert file(lambda k: (k, X[k], Y[k])) == file(lambda k: {"x": X[k], "id": f"n{k}", "y": Y[k]}) == want


def test_a_further_number_is_never_taken_for_the_label(capsys):
    def file(read):
        with on_disk({"data": Own(read)}) as flags:
            return Path(flags["data"]).name

    assert file(lambda k: (X[k], k, Y[k])) == file(lambda k: (X[k], Y[k])) and not capsys.readouterr().err
    with pytest.raises(convoy.Unsupported, match=r"item\[1\] and item\[2\] could each be the label"):
        file(lambda k: (X[k], Y[k], 7))  # the first labels equal their positions
    assert file(lambda k: {"image": X[k], "label": Y[k], "camera": 7}) == file(lambda k: (X[k], Y[k]))


@pytest.mark.parametrize("broken", [{0, 1, 39}, {38}])
def test_a_collate_function_may_filter_examples_out(broken, capsys):
    def file(loader):
        with on_disk(flags := {"data": loader}, reader=JobReader(flags)) as plain:
            return Path(plain["data"]).read_bytes()

    def readable(items):
        return torch.utils.data.default_collate([item for item in items if item is not None])

    data = Own(lambda k: None if k in broken else (X[k] / 255, Y[k]))
    assert file(DataLoader(data, 4, collate_fn=readable)) == file(
        DataLoader(data, 4, sampler=sorted({*range(40)} - broken))
    )
    assert f"readable leaves out {len(broken)} of 40 examples" in capsys.readouterr().err


def in_two_loaders(images):
    parts = {"train": slice(30), "test": slice(30, None)}
    return {split: DataLoader(TensorDataset(images[part], Y[part]), 8) for split, part in parts.items()}


def test_a_loader_of_bytes_keeps_its_layout():
    class ChannelsLast(nn.Sequential):
        def forward(self, x):
            return super().forward(x.permute(0, 3, 1, 2))

    images = X.permute(0, 2, 3, 1)
    trained(ChannelsLast(*network()), in_two_loaders(images), in_two_loaders(images / 255)["test"], mean=0, std=1)


@pytest.mark.parametrize(("std", "scale"), [(1, 255), (1 / 255, 1)])
def test_a_loader_of_bytes_trains_with_the_scale_that_is_given(std, scale):
    trained(network(), in_two_loaders(X), in_two_loaders(X / scale)["test"], mean=0, std=std)


@pytest.mark.parametrize(("train", "test"), [(X, X), (X / 255, X), (X.long(), X.long())])
def test_the_scale_of_a_loaders_integers_is_not_guessed(train, test):
    data = {"train": DataLoader(TensorDataset(train, Y), 8), "test": DataLoader(TensorDataset(test, Y), 8)}
    with pytest.raises(convoy.BadInput, match="cannot see how your loop scales them"):
        convoy.train(model=network(), data=data, epochs=1)


@pytest.mark.parametrize("change", [torch.neg, torch.neg_])
def test_code_that_changes_only_one_item_is_obeyed(change):
    def pixels(data):
        with on_disk({"data": data}) as flags:
            return Path(flags["data"]).read_bytes()

    plain = small(T.ToTensor(), T.Normalize(0.5, 0.5))
    data = Own(lambda k: (change(plain[k][0]), Y[k]) if k == 37 else plain[k])
    assert pixels(data) == pixels([data[k] for k in range(len(data))]) != pixels(plain)


@pytest.mark.parametrize(("shared", "tested"), [(4, 6), (10, 0)])
def test_the_table_of_a_dataset_shows_shared_patients(shared, tested):
    data = small(*NORMALISE)
    data.frame = pd.DataFrame({"patient_id": [f"P{k % 10 if k < 30 + shared else 10 + k // 2}" for k in range(len(X))]})
    loaders = [DataLoader(Subset(data, part), 8) for part in (range(30), range(30, 40))]
    run = convoy.train(model=network(), data=loaders, epochs=1, threads=1)
    assert (run.train_examples, run.test_examples) == (30, tested)


@pytest.mark.parametrize(
    ("data", "text"),
    [
        ({"train": small(*NORMALISE), "test": small(T.RandomHorizontalFlip(), *NORMALISE)}, "without RandomHorizontal"),
        (small(ImageOps.flip, *NORMALISE), "cannot repeat the Dataset's transforms (flip)"),
        (small(T.RandomHorizontalFlip(1), *NORMALISE), "cannot repeat the Dataset's transforms (RandomHorizontalFlip)"),
        (TensorDataset(X // 2 / 50 - 1, Y), "give mean= and std="),
        (TensorDataset(X.float().sin(), Y), "rounded to 256 levels"),
        ({"train": small(*NORMALISE), "test": DataLoader(small(*NORMALISE), 7, True, drop_last=True)}, "counts once"),
    ],
)
def test_approximations_are_stated(data, text, capsys):
    keys_of(data)
    assert text in capsys.readouterr().err


def test_keywords_that_change_ready_tensors_are_stated(capsys):
    keys_of(DataLoader(small(T.ToTensor()), 4), mean=0.5, std=0.5)
    assert "same in your own evaluation" in capsys.readouterr().err


def corner(file):
    return Image.open(file).convert("RGB").crop((0, 0, 14, 14))


@pytest.mark.parametrize("random_steps", [[], [T.RandomHorizontalFlip()]], ids=["fixed", "random"])
@pytest.mark.parametrize("cause", ["", "code", "orientation", "transparency"])
def test_a_warning_says_if_files_are_read_otherwise(folder, cause, random_steps, capsys):
    shutil.copytree(folder / "test", "set")
    for file in Path("set").glob("*/*.png"):
        image = Image.open(file)
        if cause == "transparency":
            image.putalpha(100)
        (exif := Image.Exif())[0x112] = 3 if cause == "orientation" else 1
        image.save(file, exif=exif)
    steps = T.Compose([T.Resize(12), T.CenterCrop(10), *random_steps, *NORMALISE])
    keys_of(DataLoader(ImageFolder("set", steps, **({"loader": corner} if cause == "code" else {})), 4))
    warnings = re.findall("cannot repeat (.{28})", capsys.readouterr().err)
    assert warnings == ["how the Dataset reads a file"] * bool(cause)


def test_a_subset_of_the_first_classes_needs_no_other_outputs(folder):
    def some(split):
        whole = ImageFolder(folder / split, T.Compose([T.Resize((8, 8)), *NORMALISE]))
        return DataLoader(Subset(whole, [k for k, label in enumerate(whole.targets) if label < 2]), 8)

    data = {"train": some("train"), "test": some("test")}
    assert trained(network(outputs=2), data, data["test"])[0].class_names == ["a", "b"]


def shuffled_rows(x):
    return x[:, torch.randperm(8)]


def centred(items):
    x, y = torch.utils.data.default_collate(items)
    return x - x.mean(), y


FLIPPED = small(T.RandomHorizontalFlip(), *NORMALISE)


@pytest.mark.parametrize(
    ("data", "culprit"),
    [
        (small(T.ToTensor(), shuffled_rows), "the transform shuffled_rows"),
        (small(T.RandomHorizontalFlip(), T.ToTensor(), torch.sqrt), "the transform sqrt"),
        (small(T.RandomApply([T.ElasticTransform(sigma=1.0)]), T.ToTensor()), "the transform ElasticTransform"),
        (small(T.ColorJitter(hue=0.3), T.Grayscale(), T.ToTensor()), "the transform ColorJitter"),
        (Own(lambda k: (FLIPPED[k][0].roll(random.randrange(2), 1), Y[k])), "own code"),
        (Own(lambda k: FLIPPED[random.randrange(40)]), "own code"),
        (Own(lambda k: ((X[k] / 255).roll(random.randrange(2) if k == 38 else 0, 1), Y[k])), "own code"),
        (DataLoader(Own(lambda k: (T.Normalize(MEAN, STD)(shuffled_rows(X[k] / 255)), Y[k])), 4), "own code"),
        (ConcatDataset([small(*NORMALISE), FLIPPED]), "the choice of the transforms"),
        (Own(lambda k: FLIPPED[k] if k == 37 else small(*NORMALISE)[k]), "the choice of the transforms"),
        (DataLoader(small(*NORMALISE), 4, collate_fn=centred), "the collate_fn centred"),
    ],
)
def test_code_without_a_translation_is_stored_as_draws(data, culprit, capsys):
    keys = keys_of(data, epochs=3, model=network(1 if "Jitter" in culprit else 3))
    assert re.search(f"{culprit}.* stores 3 draws", capsys.readouterr().err)
    assert keys["augment.transforms"] == "[]" and "augment.flip" not in keys


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (small(T.FiveCrop(4), lambda crops: torch.stack([T.ToTensor()(crop) for crop in crops])), "FiveCrop"),
        ({"train": small(*NORMALISE), "test": small(T.ToTensor())}, "normalise all alike"),
        (TensorDataset((X / 7).flatten().index_fill(0, torch.tensor(400), 1e5).view(X.shape), Y), "clamp the outliers"),
        (Own(lambda k: ((X[k] / 255, torch.ones(2)), Y[k])), "no second input"),
    ],
)
def test_the_rest_is_refused_by_name(data, message):
    with pytest.raises(convoy.Unsupported, match=message):
        keys_of(data)


def test_four_channels_do_not_become_three():
    with pytest.raises(convoy.Unsupported, match="4 channels"):
        keys_of(TensorDataset(X[:, [0, 1, 2, 2]] / 255, Y), model=network(4))


def test_the_scripts_objects_and_libraries_stay_unchanged(folder):
    data, net = ImageFolder(folder / "train", T.Compose([T.RandomResizedCrop(8), *NORMALISE])), network()

    def state():
        return pickle.dumps(data), _generators.states(), Image.open, T.Compose.__call__, dict(vars(T.Normalize))

    state()  # pickle leaves a cache in each class
    before = state()
    with on_disk(flags := {"data": DataLoader(data, 4, True), "model": net}, reader=JobReader(flags)):
        assert state() == before


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux forks")
def test_a_loaders_workers_give_the_same_file_and_the_same_errors(folder, monkeypatch):
    monkeypatch.setattr(forked, "_MAX_ITEMS", 3)
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: {0, 1})
    steps = T.Compose([T.ToTensor(), T.Resize((8, 8)), T.Normalize(MEAN, STD)])
    photos, here = ImageFolder(folder / "train", steps), set()

    def file(workers, factor=1):
        def read(k):
            here.add(k)
            return photos[k][0] * (factor if k == 27 else 1), torch.tensor(photos.targets[k])

        here.clear()
        reader = JobReader(flags := {"data": DataLoader(Own(read, len(photos)), 4, num_workers=workers)})
        with on_disk(flags, reader=reader) as plain:
            return Path(plain["data"]).read_bytes()

    assert file(0) == file(2) and 27 not in here
    with pytest.raises(convoy.BadInput, match="example 27 has values"):
        file(2, 100)


def test_ten_times_the_items_take_no_more_memory():
    def peak(count):
        gc.collect()  # which also empties the lists of free objects, so that each count starts alike
        tracemalloc.start()
        keys_of(DataLoader(Own(lambda k: FLIPPED[k % 40], count), 8))
        most = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        return most

    peak(10)
    assert peak(15_000) < 1.1 * peak(1_500)


def test_what_the_package_finds_stays_with_the_run(capsys):
    net, data = network(), DataLoader(small(T.functional.hflip, *NORMALISE), 4)
    optimizer = torch.optim.SGD(net.parameters(), 0.01)
    schedule = torch.optim.lr_scheduler.StepLR(optimizer, 1)
    loss = nn.CrossEntropyLoss(torch.tensor([1.0, 2.0, 3.0]))
    run = convoy.train(model=net, data=data, optimizer=optimizer, schedule=schedule, loss=loss, epochs=1, threads=1)
    said = capsys.readouterr().err
    assert said.count("note: ") == 3 and said.count("cannot repeat") == said.count("(in Python,") == 1
    stored = {notice["name"] for notice in json.loads((run.path / "notes.json").read_text())}
    assert stored >= {"python_unrepeatable_transform", "python_schedule", "python_kept_examples"}
    for same in run, convoy.open(run.path), convoy.train(resume=run.path, epochs=2, threads=1):
        (caution,) = (c for c in same.cautions if c.kind == "python_unrepeatable_transform")
        assert (caution.weight, caution.remedy) == ("caution", "give predict the Dataset or its tensors")


class Brightened(ImageFolder):
    def __getitem__(self, k):
        image, label = super().__getitem__(k)
        return image.sqrt(), label


@pytest.mark.parametrize("own", ["transform", "code"])
def test_a_model_refuses_files_that_have_not_passed_the_scripts_transform(folder, own):
    def split(name):
        if own == "code":
            return Brightened(folder / name, T.Compose([T.Resize((8, 8)), T.ToTensor()]))
        return ImageFolder(folder / name, T.Compose([T.Resize((8, 8)), T.Lambda(ImageOps.invert), *NORMALISE]))

    data = {name: DataLoader(split(name), 8) for name in ("train", "test")}
    run = convoy.train(model=network(), data=data, epochs=2, threads=1)
    test = split("test")
    answers = run.predict(test).labels
    right = [answer == test.classes[label] for answer, label in zip(answers, test.targets, strict=True)]
    assert np.mean(right) == pytest.approx(run.test_accuracy)
    assert run.predict([test[0][0]]).labels == answers[:1]
    assert run.evaluate(data=test).test_accuracy == run.test_accuracy
    run.export("copy.safetensors")
    run.export("network.onnx")
    for refused in (
        lambda: run.predict(folder / "test"),
        lambda: run.predict(Image.open(test.samples[0][0])),
        lambda: convoy.open("copy.safetensors").predict(folder / "test"),
        lambda: run.evaluate(data=folder / "test"),
        lambda: run.export("whole.onnx", with_preprocessing=True),
        lambda: convoy.train(data=folder, pretrained=False, teacher=run.path, resize=8, epochs=1, threads=1),
    ):
        with pytest.raises(convoy.BadInput, match="cannot repeat the Dataset's transforms"):
            refused()
