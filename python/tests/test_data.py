"""Data from memory."""

import os
import random
import shutil
import tracemalloc
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from helpers import CLASSES, LAYERS, TINY, Tensor, stored_notes
from PIL import Image

import convoy
from convoy._handover import on_disk

X = np.random.default_rng(3).integers(0, 256, (24, 6, 8, 3), dtype=np.uint8)
Y = np.arange(24) % 3


class Dataset:
    def __init__(self, images=X, labels=Y, classes=None, transform=lambda image: image):
        self.images, self.labels, self.classes, self.transform = images, labels, classes, transform
        self.reads = 0

    def __len__(self):
        return len(self.labels)

    def __getitem__(self, index):
        self.reads += 1
        return self.transform(self.images[index]), self.labels[index]


class Subset:
    def __init__(self, dataset, indices):
        self.dataset, self.indices = dataset, indices

    def __len__(self):
        return len(self.indices)

    def __getitem__(self, index):
        return self.dataset[self.indices[index]]


class DatasetFolder:
    transform = target_transform = None
    loader = type("Loader", (), {"__module__": "torchvision.datasets.folder"})

    def __init__(self, samples):
        self.samples = samples

    def __len__(self):
        return len(self.samples)

    def __getitem__(self, index):
        raise AssertionError("the program reads the files")


def imported(data, **flags):
    shutil.rmtree("set", ignore_errors=True)
    return convoy.command("data import", data, name="set", out="set", **flags)


def saved(images, names):
    for image, name in zip(images, names, strict=True):
        Image.fromarray(image).save(name, "PNG")
    return names


def kept():
    return list(Path().glob("**/python-data/*"))


@pytest.fixture
def arrays(photos):
    files = sorted(photos.glob("*/*"))
    return np.stack([Image.open(file) for file in files]), np.array([CLASSES.index(f.parent.name) for f in files])


def test_all_forms_give_one_set():
    odd = ['a,"b"\n', "a\\b?c=%20", " =1"] if os.name == "posix" else ["a,b", "%20", "=1"]
    files = saved(X, odd + [f"{i}.png" for i in range(21)])
    planes = X.transpose(0, 3, 1, 2)
    want = imported(files, labels=list(Y)).manifest
    for data in (
        (X, Y),
        [X.astype(int), Y[:, None]],
        (Tensor(planes.astype("f4") / 255), Tensor(np.eye(3)[Y])),
        Dataset(transform=Image.fromarray),
        {"train": list(zip(planes, Y, strict=True))},
        pd.DataFrame({"file": files, "label": Y}, index=range(24, 0, -1)),
    ):
        assert imported(data).manifest == want
    assert imported((X, Y.astype(float)), classes=3).manifest == want


def test_arrays_train_like_their_folder_and_are_kept_once(run, arrays):
    images, labels = arrays
    data = Dataset(images, labels, CLASSES)
    first = convoy.train(data=data, out="a", **TINY)
    assert (first.digest, first.classes, first.class_names) == (run.digest, 3, CLASSES)
    assert data.reads < 1.1 * len(data)
    assert convoy.train(data=(images / 255, labels), classes=CLASSES, out="a", **TINY).job == first.job
    with pytest.raises(convoy.BadInput, match="another run"):
        convoy.train(data=(images, labels[::-1]), out="a", **TINY)
    unseen = first.evaluate(data=(images[100:200], labels[100:200]))  # the others of this class have trained it
    assert (unseen.examples, unseen.test_accuracy) == (10, first.evaluate().class_scores[1].recall)
    (file,) = kept()
    assert stored_notes().count(f"kept in {file.absolute()}") == 1
    longer = convoy.train(resume="a", epochs=4, threads=1)
    file.unlink()
    assert convoy.open("a").evaluate().test_accuracy == run.test_accuracy
    assert convoy.train(resume="a", data=data, epochs=4, threads=1).digest == longer.digest


def test_label_k_is_output_k(arrays, files):
    images, labels = arrays
    model = {"layers": [*LAYERS[:-1], {"type": "linear", "out": 13}]}
    with convoy.train(data=(images, np.array([11, 2, 10])[labels]), classes=13, **TINY | {"model": model}) as run:
        assert np.argmax(run.predict(files), axis=1).tolist() == [11, 2, 10]
        assert run.class_names == [str(k) for k in range(13)]
    assert "no training image" in stored_notes()


def test_the_order_of_names():
    names = ["b", "NA", " B|c, d"]
    assert imported((X, np.array(names)[Y])).class_names == sorted(names)
    assert imported((X, np.array(names)[Y]), classes=names).class_names == names
    assert imported(Subset(Dataset(classes=[*names, "b"]), range(20))).class_names == ["b (0)", *names[1:], "b (3)"]
    train = Dataset(classes=names)
    fewer = imported({"test": Dataset(255 - X, Y % 2, names[1:]), "train": train})
    assert fewer.manifest == imported({"train": train, "test": (255 - X, Y % 2 + 1)}).manifest


def test_multi_label_forms():
    marks = np.array([[1, 0, 1], [0, 0, 0], [0, 1, 0]] * 8)
    want = imported((X, [["c", "a"], [], ["b"]] * 8)).manifest
    assert imported((X, pd.DataFrame(marks, columns=list("abc")))).manifest == want
    assert imported((X, [{0, 2}, set(), 1] * 8), classes=list("abc")).manifest == want


def test_splits_and_groups_of_a_frame():
    frame = pd.DataFrame({"file": list(X), "label": Y})
    split = imported(frame.assign(split=["train"] * 15 + ["Validation"] * 5 + ["test"] * 4))
    assert (split.train_examples, split.validation_examples, split.test_examples) == (15, 5, 4)
    assert imported(frame).test_examples == 3
    assert imported(frame.assign(group=np.arange(24) // 6)).test_examples == 6


def test_an_image_folder_is_not_copied_and_has_three_channels():
    files = saved(X[..., 0], [f"{i}.png" for i in range(24)])
    data = Subset(DatasetFolder(list(zip(files, Y, strict=True))), range(20))
    assert imported(data).input == [3, 6, 8]
    with on_disk({"data": data}) as flags:
        assert b"IDAT" not in Path(flags["data"]).read_bytes()
    assert not os.path.exists(flags["data"])


def test_suspects_lead_back_to_the_data(arrays, run):
    images, labels = arrays[0][::-1], arrays[1][::-1]
    names = ["=a", "b|c", "'d"]
    suspects = convoy.train(data=(images, labels), classes=names, folds=2, **TINY | {"epochs": 8}).suspects
    assert len(suspects) > 30
    for s in suspects:
        assert (s.label, s.suggested) == (names[labels[s.position]], names[images[s.position].mean((0, 1)).argmax()])
    with pytest.raises(convoy.BadInput, match="folds=5"):
        _ = run.suspects


def test_a_student_with_unlabelled_arrays(arrays, run):
    images, labels = arrays
    more = images[:20] // 2 + images[20:40] // 2
    student = convoy.train(data=(images, labels), classes=CLASSES, teacher=run, unlabelled_data=more, **TINY)
    assert student.unlabelled_examples == 20


def test_a_dataset_is_not_held_in_memory():
    data = Dataset(range(200), [0, 1] * 100, transform=lambda i: np.full((20, 5000), i, np.uint8))
    with on_disk({"data": data}):
        pass  # The first call imports modules, whose memory must not be counted.
    tracemalloc.start()
    with on_disk({"data": data}) as flags:
        peak = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        assert peak < os.path.getsize(flags["data"]) / 8


def test_rounding_is_noted(capsys):
    for images, notes in (((X / 255).astype("f2"), 0), (X / 256, 1)):
        assert convoy.sample((images, Y)).content
        assert capsys.readouterr().err.count("rounded") == notes


@pytest.mark.parametrize(
    "data", [["photos"], np.str_("a"), 2024, {"dir": "a", "validation": 0.1, "exclude": ["b", "c"]}]
)
def test_names_and_settings_go_to_the_program(data):
    flags = {"data": data, "labels": ["a.csv", "b.csv"]}
    with on_disk(flags) as plain:
        assert plain == flags


def test_a_broken_image_is_left_out_if_asked():
    with pytest.raises(convoy.BadInput, match=r"data\[23\].*--skip-broken"):
        convoy.train(data=([*X[1:], b"no image"], Y), **TINY)
    with convoy.train(data=([*X[1:], b"no image"], Y), skip_broken=True, **TINY) as run:
        (caution,) = [c for c in run.cautions if c["kind"] == "left_out_images"]
    assert caution["left_out_count"] == 1 and "data[23]" in caution["text"]


def rarely_flipped(image):
    return image[::-1] if random.random() < 0.005 else image


def test_only_a_job_takes_random_code_even_if_that_rarely_applies():
    data = Dataset([X[0]] * 500, [0, 1] * 250, transform=rarely_flipped)
    with pytest.raises(convoy.Unsupported, match=r"example \d{2,} is read"), on_disk({"data": data}):
        pass
    convoy.train(data=data, **TINY | {"model": "lenet-relu", "resize": 28, "epochs": 1})
    assert "stores 2 draws" in stored_notes()


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ({"data": X}, "no labels"),
        ({"data": list(X)}, r"data\[0\]: it has no label"),
        ({"data": (X, Y[1:])}, "24 images and 23 labels"),
        ({"data": (X.reshape(24, -1), Y)}, "reshape"),
        ({"data": (np.sin(X / 7), Y)}, "mean= and std="),
        ({"data": (X**0.9, Y)}, "divide"),
        ({"data": (X * np.nan, Y)}, "NaN"),
        ({"data": (X.astype(int) * 2, Y)}, "uint16"),
        ({"data": (X, Y - 1)}, "label -1"),
        ({"data": (X, Y / 2), "classes": 3}, r"data\[1\]: its label 0.5"),
        ({"data": (X, np.where(Y == 2, np.nan, 0.5))}, r"data\[2\]: it has no label, but nan"),
        ({"data": (X, np.where(Y == 2, np.inf, 0.5))}, r"data\[2\]: it has no label, but inf"),
        ({"data": (X, Y * 1e31), "targets": "mass"}, r"data\[1\]: .* larger units"),
        ({"data": (X, np.eye(3)[Y] * 0.7 + 0.1)}, "soft labels"),
        ({"data": (X, [0.5, "<5"] * 12)}, r"data\[1\]: its target is the text '<5'"),
        ({"data": (X, Y), "targets": ["a", "b"]}, "one number for each"),
        ({"data": (X, Y), "targets": Y}, "takes a name"),
        ({"data": (X, Y), "targets": "a", "classes": 3}, "classes= does not work"),
        ({"data": "digits", "targets": "a"}, "target_column="),
        ({"data": (X, [1, "a"] * 12)}, "mix"),
        ({"data": (X, Y), "classes": ["a", "b"]}, "need 3 classes"),
        ({"data": (X, Y), "exclude": "1*"}, "--exclude does not apply"),
        ({"data": (["gone.png"] * 24, Y)}, "no file 'gone.png'"),
        ({"data": {"train": (X, Y), "holdout": (X, Y)}}, "holdout"),
        ({"data": pd.DataFrame({"path": ["a"], "label": [0]})}, "file_column="),
        ({"data": Dataset(transform=np.random.default_rng(1).permutation), "draws": 1}, "from 2 to 256"),
        ({"class_weights": np.ones(5000)}, "class_weights"),
        ({"data": iter(X)}, "map-style"),
        ({"data": "digits", "labels": ["cat"] * 100_000}, "data=files"),
    ],
)
def test_refusals_are_short_and_leave_no_file(flags, message):
    with pytest.raises(convoy.BadInput, match=message) as caught:
        convoy.train(**flags, **TINY)
    assert len(str(caught.value)) < 500 and kept() == []


def test_lists_of_one_name_stay_a_set_and_its_table():
    Path("pets.zip").touch()
    flags = {"data": ["pets.zip"], "labels": ["a.csv"]}
    with on_disk(flags) as plain:
        assert plain == flags
