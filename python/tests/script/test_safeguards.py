"""Data from Python gets the cautions and the corrections of files, and its integer labels keep their meaning."""

import functools
import io
import json
import os
import sys
import tracemalloc
import types
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from helpers import TINY
from PIL import Image

import convoy
from convoy import _versions
from convoy._data.file import Meaning, Writer
from convoy._data.forms import Example, Part
from convoy._data.labels import Indexed
from convoy._handover import on_disk

X = np.random.default_rng(5).integers(0, 256, (60, 8, 8, 3), dtype=np.uint8)
Y = np.arange(60) // 20
NAMES = ["ant", "bee", "cat"]
QUICK = TINY | {"epochs": 1}


def saved(name, images=X):
    files = [name(i) for i in range(len(X))]
    for image, file in zip(images, files, strict=True):
        os.makedirs(os.path.dirname(file), exist_ok=True)
        Image.fromarray(image).save(file)
    return files


def keeps_groups(run):
    """Reports whether the run's images have groups, and each is in one split."""
    listed = pd.read_csv(run.path / "images.csv")
    return listed["group"].notna().all() and listed.groupby("group")["split"].nunique().max() == 1


def written(*parts):
    """Returns the header and the labels."""
    file = io.BytesIO()
    Writer(file, True).write(parts, Meaning())
    content = file.getvalue()
    header, *lines = map(json.loads, content[int.from_bytes(content[-8:], "little") : -8].splitlines())
    return header, [line["labels"][0] for line in lines[: header["count"]]]


def part(classes, labels, folders=""):
    files = [f"{folder}/1.png" for folder in folders] or [""] * len(labels)
    return Part([Example(b"x", k, file=file) for k, file in zip(labels, files, strict=True)], classes)


@pytest.mark.parametrize(
    ("parts", "names", "labels"),
    [
        ([part("201", [2, 0, 1]), part("102", [1, 0, 2])], "", [2, 0, 1, 1, 0, 2]),
        ([part("ba", [1, 0]), part("ab", [0, 1])], "", [1, 0, 0, 1]),
        ([part("123", [1, 2, 3])], "", [1, 2, 3]),
        ([part("ab", [0, 1, 2])], "", [0, 1, 2]),
        ([part("ba", [0, 1], "ab")], "", [0, 1]),
        ([part("abc", [0, 1, 2]), part("ac", [0, 2])], "abc", [0, 1, 2, 0, 2]),
        ([part("abc", [0, 1, 2]), part("ac", [0, 1])], "abc", [0, 1, 2, 0, 2]),
        ([part(Indexed("ba"), [0, 1]), part(Indexed("ab"), [0, 1])], "ba", [0, 1, 1, 0]),
        ([part(Indexed("abc"), [1, 0, 2], "abc")], "", [1, 0, 2]),
        ([part(Indexed("abc"), [0, 1, 1], "cab")], "", [0, 1, 1]),
        ([part(Indexed("ab"), [0, 0, 0, 1], "aabb")], "ab", [0, 0, 0, 1]),
        ([part("ba", [0, 1], "ba"), part("ab", [0, 1], "ab")], "ba", [0, 1, 1, 0]),
    ],
)
def test_classes_renumber_only_with_evidence(parts, names, labels, capsys):
    header, found = written(*parts)
    assert ("".join(header.get("class_names", "")), found) == (names, labels)
    assert ("own evaluation" in capsys.readouterr().err) == (labels != [e.label for p in parts for e in p.examples])


def test_the_name_of_a_set_is_that_of_the_releases():
    with on_disk({"data": ([b"x" * 800] * 99, ["ab"[i % 2] for i in range(99)])}) as flags:
        assert Path(flags["data"]).name == "python-d8162d7d6e5492dc.convoy-examples"


def test_memory_does_not_grow_with_the_examples():
    def peak(count):
        tracemalloc.start()
        with open(os.devnull, "wb") as file:
            Writer(file, True).write([Part(Example(b"x", i / 7) for i in range(count))], Meaning())
        most = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        return most

    assert peak(10240) < 1.2 * peak(2560)


def test_patients_in_a_column_and_the_remedies():
    frame = pd.DataFrame({"file": list(X), "label": Y, "patient_id": np.arange(60) // 4})
    first = convoy.train(data=frame, out="a", **QUICK)
    assert keeps_groups(first)
    assert convoy.train(data=frame.assign(remark="seen"), out="a", **QUICK).job == first.job
    assert convoy.train(data=frame, group_column="patient_id", **QUICK).digest == first.digest
    assert not keeps_groups(convoy.train(data=frame, group_column="none", **QUICK))


def test_patients_in_file_names():
    files = saved(lambda i: f"scans/patient{i // 4}_{i % 4}.png")
    assert keeps_groups(convoy.train(data=(files, Y), **QUICK))
    assert keeps_groups(convoy.train(data=(files, Y), group_pattern="(patient[0-9]+)", **QUICK))


def test_listed_files_get_the_corrections_of_their_folder(capsys):
    files = saved(lambda i: f"set/{'test' if i % 2 else 'train'}/{NAMES[Y[i]]}/{i}.png")

    def train(y, **flags):
        return convoy.train(data={"train": (files[::2], y[::2]), "test": (files[1::2], y[1::2])}, **flags, **QUICK)

    before, right = train(Y), train(np.array([2, 1, *Y[2:]]))
    Path("set/convoy-corrections.csv").write_text("file,label\ntrain/ant/0.png,cat\ntest/ant/1.png,bee\n")
    after = train(Y)
    assert (after.digest, after.test_loss) == (right.digest, right.test_loss)
    said = capsys.readouterr().err
    assert "2 images relabelled" in said and "own evaluation" in said
    assert train(Y, corrections="none").digest == before.digest != after.digest
    assert before.evaluate().test_loss != before.evaluate(corrections="none").test_loss
    assert convoy.train(job=before.path / "job.yaml", threads=1).digest == before.digest
    os.rename("set/convoy-corrections.csv", "mine.csv")
    assert train(Y, corrections="mine.csv").digest == right.digest
    assert convoy.train(job=after.path / "job.yaml", threads=1).digest == right.digest


def test_the_corrections_of_arrays_reach_only_the_same_arrays(capsys):
    def train(y, **flags):  # with its own splits, since a changed label would hold other images out
        return convoy.train(data={"train": (X[::2], y[::2]), "test": (X[1::2], y[1::2])}, **flags, **QUICK)

    train(Y)
    (file,) = Path("runs/python-data").iterdir()
    file.with_name(file.name.split(".")[0] + "-corrections.csv").write_text("file,label\ntrain[0],2\n")
    right = train(np.array([2, *Y[1:]]))
    assert "are not applied" in capsys.readouterr().err
    for out in None, "elsewhere/run":
        assert train(Y, out=out).digest == right.digest
    assert convoy.sample((X, Y)).content


def test_weights_of_a_regression_take_whole_numbers():
    model = {"layers": [{"type": "flatten"}, {"type": "linear", "out": 1}]}
    first = convoy.train(data=(X, Y), targets="count", **QUICK | {"model": model})
    assert convoy.train(data=(255 - X, Y), weights=first.path, epochs=1, threads=1).summary().target_names == ["count"]


def test_an_old_pytorch_is_named(monkeypatch):
    monkeypatch.setitem(sys.modules, "torch", types.SimpleNamespace(__version__="2.4.1+cpu"))
    with pytest.raises(convoy.BadInput, match=r"2\.4\.1.*pip install"):
        _versions.check_torch()


def test_the_manual_has_the_oldest_versions():
    docs = Path(__file__).parents[3] / "docs"
    assert f"PyTorch {_versions.PYTORCH} or later" in (docs / "reference/pytorch.md").read_text("utf-8")
    assert f"ONNX Runtime {_versions.ONNX_RUNTIME} or later" in (docs / "guides/export.md").read_text("utf-8")


def test_a_loader_over_a_table_of_files(capsys):
    torch, transforms = pytest.importorskip("torch"), pytest.importorskip("torchvision.transforms")
    shown = np.where(np.arange(60) == 7, (Y + 1) % 3, Y)  # a corrected label is no suspect, so another one is wrong
    coloured = X // 2 + 127 * np.eye(3, dtype=np.uint8)[shown, None, None]
    files = saved(lambda i: f"set/{NAMES[Y[i]]}/{i}.png", coloured)

    class Scans:
        def __init__(self):
            self.table = pd.DataFrame({"path": files, "dx": Y, "patient_id": np.arange(60) // 4})
            self.transform = transforms.Compose([transforms.Resize(6), transforms.ToTensor()])

        def __len__(self):
            return len(files)

        def __getitem__(self, i):
            return self.transform(Image.open(self.table.path[i])), self.table.dx[i]

    Path("set/convoy-corrections.csv").write_text("file,label\nant/0.png,cat\n")
    loader = torch.utils.data.DataLoader(Scans(), 10, shuffle=True)
    assert keeps_groups(convoy.train(data=loader, **QUICK))
    assert "1 image relabelled" in capsys.readouterr().err
    run = convoy.train(data=loader, group_column="patient_id", folds=2, **QUICK | {"epochs": 20})
    assert keeps_groups(run)
    assert run.suspects and all(files[s.position] == s.file for s in run.suspects)


class Rows:
    """Is a Dataset whose item k is the row with the label ids[k]."""

    def __init__(self, table, ids, read=lambda file: Image.open(file)):
        self.table, self.ids, self.read = table, ids, read

    def __len__(self):
        return len(self.ids)

    def __getitem__(self, k):
        return self.read(f"set/{self.ids[k]}.png"), Y[self.ids[k]]


def handed_over(data, **flags):
    """Returns the file, the group and the cells of each example."""
    with on_disk({"data": data, **flags}) as plain:
        content = Path(plain["data"]).read_bytes()
    header, *lines = map(json.loads, content[int.from_bytes(content[-8:], "little") : -8].splitlines())
    pairs = zip(lines, lines[header["count"] + 1 :], strict=False)
    return [(details.get("file"), entry.get("group"), details.get("cells")) for entry, details in pairs]


@pytest.mark.parametrize("ids", [range(60), range(59, -1, -1), range(7, 50, 2)], ids=["all", "reversed", "some"])
@pytest.mark.parametrize("cell", ["./set/{}.png", "{}"])
def test_a_datasets_rows_are_found_by_their_files(ids, cell):
    utils = pytest.importorskip("torch.utils.data")
    saved(lambda i: f"set/{i}.png")
    table = pd.DataFrame({"patient": [f"P{i // 4}" for i in range(60)], "image": map(cell.format, range(60))})

    class WithTransform(utils.Dataset):
        def __init__(self, inner):
            self.inner = inner

        def __len__(self):
            return len(self.inner)

        def __getitem__(self, k):
            return self.inner[k]

    data = WithTransform(utils.Subset(Rows(table, ids), range(3, 20)))
    want = [(f"set/{i}.png", f"P{i // 4}", [f"P{i // 4}", cell.format(i)]) for i in ids[3:20]]
    assert handed_over(data, group_column="patient") == want


def test_a_dataset_that_caches_its_images_keeps_their_files():
    files = saved(lambda i: f"set/{i}.png")
    data = Rows(None, range(60), functools.cache(lambda file: np.asarray(Image.open(file)) / 255))
    assert [file for file, _, _ in handed_over(data)] == files
