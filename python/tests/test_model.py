import gc
import os
import pickle
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from helpers import CLASSES, TINY, Tensor, ended, program, programs, until
from PIL import Image

import convoy
from convoy import _measured


def scores(predictions):
    return [p["predictions"] for p in predictions]


def test_predict_sorts_into_a_folder(run: convoy.Run, files: list[str]) -> None:
    for _ in range(2):  # the second call copies nothing
        got = run.predict(files, sort_into=Path("sorted"))
        copies = [(path.parent.name, path.read_bytes()) for path in Path("sorted").glob("*/*")]
        assert sorted(copies) == sorted(zip(got.labels, (Path(file).read_bytes() for file in files), strict=True))


def test_predict_equals_the_command(run, photos):
    got = run.predict(photos)
    assert got.to_list() == program("model", "predict", run.path, photos, "--all-scores")
    assert got.classes == CLASSES
    matrix, frame = np.asarray(got), got.to_pandas()
    assert matrix.shape == (300, 3)
    assert [CLASSES[i] for i in matrix.argmax(1)] == got.labels == list(frame.label)
    assert list(frame["score_grün"]) == list(matrix[:, 2])
    assert np.array_equal(got[5:7], matrix[5:7])
    with pytest.raises(ValueError, match="top="):
        np.asarray(run.predict(photos, top=1))


@pytest.mark.parametrize("mode", ["1", "L", "LA", "P", "RGB", "RGBA"])
def test_images_from_memory_equal_their_files(run, mode):
    pixels = np.random.default_rng(2).integers(0, 256, (21, 34, 4), dtype=np.uint8)
    image = Image.fromarray(pixels).convert(mode)
    image.save("file.png")
    images = ["file.png", image, Path("file.png").read_bytes()]
    if mode in ("L", "RGB", "RGBA"):
        images += [np.asarray(image), np.asfortranarray(image)]
    got = run.predict(images)
    assert scores(got) == scores(got[:1]) * len(images)
    assert [p.image for p in got[:2]] == ["file.png", "image-1.png"]


def test_a_pil_image_is_turned_like_its_file(run, files):
    exif = Image.Exif()
    exif[0x0112] = 6
    Image.open(files[0]).save("turned.png", exif=exif)
    file, image = run.predict(["turned.png", Image.open("turned.png")])
    assert file.turned and file.predictions == image.predictions


def test_a_batch_equals_its_images(run, files):
    batch = np.stack([Image.open(file) for file in files])
    planes = Tensor(batch.transpose(0, 3, 1, 2) / 255)
    assert scores(run.predict(batch)) == scores(run.predict(planes)) == scores(run.predict(files))
    assert run.predict(planes[1]).labels == [CLASSES[1]]
    assert len(run.embed(batch[:2, ..., 0])) == 2


def test_rows_that_may_be_flattened_images_are_refused(run):
    for shape in (500, 12 * 16 * 3), (120, 64 * 64 * 3):
        with pytest.raises(ValueError, match="one image or many"):
            run.predict(np.zeros(shape, np.uint8))
        assert len(run.predict([np.zeros(shape, np.uint8)])) == 1
    assert len(run.predict(np.zeros((192, 256), np.uint8))) == 1


def test_any_collection_of_paths(run, files):
    for collection in (iter(files), np.array(files), pd.Series(files), map(Path, files)):
        assert run.predict(collection).labels == CLASSES
    for name in ("-", "--top", "a\nb.png" if os.name == "posix" else "ü.png"):
        shutil.copy(files[1], name)
        assert [(p.image, p.label) for p in run.predict(name)] == [(name, CLASSES[1])]


@pytest.mark.parametrize(
    ("image", "message"),
    [
        (np.full((8, 8, 3), -1.0), "normalised"),
        (np.zeros((2, 8, 8, 5), np.uint8), "1, 3 or 4 channels"),
        (np.zeros((120, 784)), "flattened"),
        (np.zeros((0, 8), np.uint8), "shape"),
        ([7], "image 0: want a path"),
        ([""], "not a path"),
        ([], "empty"),
    ],
)
def test_wrong_images(run, image, message):
    with pytest.raises((TypeError, ValueError), match=message):
        run.predict(image)


def test_one_process_serves_all_calls(run, files):
    run.predict(files)
    (process,) = programs()
    with pytest.raises(convoy.BadInput, match="(?s)missing.png.*image image-2.png") as caught:
        run.predict([files[0], "missing.png", b"no image"])
    assert caught.value.result.labels == CLASSES[:1]
    with ThreadPoolExecutor(3) as threads:
        assert list(threads.map(lambda file: run.predict(file)[0].label, files * 5)) == CLASSES * 5
    assert programs() == [process]

    process.kill()
    until(lambda: ended(process) and not run._predictor._child.alive())
    assert run.predict(files).labels == CLASSES


def test_the_process_ends_with_its_model(run, files):
    with convoy.open(run.model_file) as model:
        model.predict(files)
        assert len(programs()) == 1
    assert programs() == []
    model.predict(files)
    assert pickle.loads(pickle.dumps(model)).predict(files).labels == CLASSES
    assert len(programs()) == 1
    del model
    gc.collect()
    assert programs() == []


def test_a_replaced_file_is_noticed(run, photos, files):
    with convoy.train(data=photos, seed=2, **TINY) as other, convoy.open(shutil.copy(run.model_file, ".")) as model:
        assert model.predict(files) == run.predict(files)
        shutil.copy(other.model_file, ".")
        assert model.predict(files) == other.predict(files) != run.predict(files)
        Path("model.safetensors").write_bytes(b"damaged")
        for _ in range(2):
            with pytest.raises(convoy.Error, match="model.safetensors"):
                model.predict(files)


def test_a_calibration_is_used(photos, files):
    with convoy.train(data=photos, validation=0.2, **TINY) as run, convoy.open(run.path) as opened_before:
        before = opened_before.predict(files)
        assert before[0].unfamiliar is None
        fit = run.calibrate()
        want = program("model", "predict", fit.file, *files, "--all-scores")
        assert run.predict(files).to_list() == want != before.to_list()
        assert opened_before.predict(files).to_list() == convoy.open(run.path).predict(files).to_list() == want
        assert run.evaluate().temperature == fit.temperature
        assert convoy.open(run.export("out.safetensors").file).predict(files).to_list() == want
        assert run.predict(files, best=True)[0].unfamiliar is None

        other = run.calibrate("elsewhere.safetensors", accept=1)
        assert convoy.open(other.file).predict(files)[0].unfamiliar is None
        assert run.predict(files).to_list() == want

        run.calibrate(best=True)
        assert run.predict(files, best=True)[0].unfamiliar is not None
        assert run.predict(files).to_list() == want


def test_roc(run, photos):
    evaluation = run.evaluate(split="all", roc=True)
    predictions = run.predict(photos)
    positive = np.array([Path(p.image).parent.name == CLASSES[0] for p in predictions])
    scores = np.asarray(predictions)[:, 0]
    assert evaluation.class_scores[0].auc == pytest.approx((scores[positive, None] > scores[~positive]).mean())
    assert evaluation.auc == pytest.approx(evaluation.to_pandas()["auc"].mean())
    assert evaluation.class_scores[0].roc_curve[-1].true_positive_rate == 1
    assert evaluation.roc_picture.content.startswith(b"\x89PNG") and evaluation.whole_groups is None
    assert run.evaluate().roc_picture is None and os.listdir() == []


def test_compare(run, photos):
    shutil.copytree(photos, "fewer", ignore=shutil.ignore_patterns(CLASSES[2]))
    old = convoy.train(data="fewer", model="lenet-relu", out="old", epochs=3, batch=16, threads=1)
    result = convoy.compare(old, run, data=photos)
    assert result == program("model", "compare", old.path, run.path, "--data", photos)
    assert result.old.unknown_classes == [CLASSES[2]] and result.trained_examples + result.examples == 300
    assert result.gained - result.lost == result.new.correct - result.old.correct
    assert len(result.gained_images) == result.gained > 0 and "<img" in result._repr_html_()
    assert result.to_pandas()["examples"].sum() == result.examples and result.verdict in repr(result)

    images = np.random.default_rng(3).integers(0, 255, (6, 12, 16, 3), dtype=np.uint8)
    same = convoy.compare(run.model_file, run, data=(images, CLASSES * 2))
    assert (same.examples, same.verdict, same.picture) == (6, "unclear", None)
    with pytest.raises(ValueError, match="both runs"):
        convoy.compare(old, convoy.open(run.path, best=True), data=photos)


def test_embed(run, files):
    program("model", "embed", run.path, *files, "--out", "want.npy")
    got = run.embed([*files[:2], Image.open(files[2])])
    assert np.asarray(got).dtype == np.float32
    assert np.array_equal(got, np.load("want.npy"))
    assert got[-1] == np.load("want.npy")[2].tolist()
    assert list(got.to_pandas().index) == [*files[:2], "image-2.png"]
    with pytest.raises(convoy.BadInput, match="missing.png") as caught:
        run.embed([files[0], "missing.png"])
    assert np.isnan(caught.value.result).all(axis=1).tolist() == [False, True]


def test_pictures_and_exports(run, files):
    pixels = np.asarray(Image.open(files[0]))
    assert run.explain(pixels, class_=CLASSES[1]).explained.name == CLASSES[1]
    assert run.features(pixels, layer=0) != run.features(filters=True)
    evaluation = run.evaluate(split="all", mistakes=3)
    assert len(evaluation.mistakes) == 3 and np.sum(evaluation.confusion) == 300
    evaluation.mistakes_picture.save("mistakes.png")
    evaluation.mistakes_picture.save("mistakes.png")
    Path("mine.png").write_text("notes")
    with pytest.raises(convoy.BadInput, match="--overwrite"):
        evaluation.mistakes_picture.save("mine.png")
    os.remove("mine.png")
    assert Image.open("mistakes.png").format == "PNG"
    assert os.listdir() == ["mistakes.png"]
    for _ in range(2):
        assert run.export("model.onnx").bytes == Path("model.onnx").stat().st_size
    assert run.export("photo.onnx", with_preprocessing=True).bytes > Path("model.onnx").stat().st_size
    with pytest.raises(convoy.BadInput, match="timm") as caught:  # which has no such network
        run.export("folder/")
    assert "slash" not in str(caught.value)
    Path("mine.onnx").write_text("notes")
    with pytest.raises(convoy.BadInput, match="--overwrite"):
        run.export("mine.onnx")


def test_names_stay_text_in_html(run, files):
    Path("names.txt").write_text("<script>\n<b>\n<i>\n")
    for result in (run.predict(files, class_names="names.txt"), run.predict(files, class_names="names.txt")[0]):
        assert "<script>" in repr(result)
        assert "&lt;script&gt;" in result._repr_html_() and "<script>" not in result._repr_html_()
    assert "a&amp;amp;b" in run.evaluate()._repr_html_()
    for result in (run, run.history, run.summary(), run.embed(files), run.plot(), convoy.open(run.model_file)):
        assert " at 0x" not in repr(result) and result._repr_html_().startswith(("<table", "<img"))


def test_measured_values_from_memory(run):
    values = np.random.default_rng(2).integers(0, 4096, (21, 34), dtype=np.uint16)
    Image.fromarray(values).save("deep.png")
    images = ["deep.png", values, values.astype(">u2"), Image.fromarray(values.astype("f4"))]
    got = run.predict(images, intensity="0:4095")
    assert scores(got) == scores(got[:1]) * len(images)


def test_arrays_give_the_answers_of_their_files(tmp_path):
    values = np.random.default_rng(3).random((8, 20, 24, 6), dtype=np.float32)
    values[::2, :10] /= 2
    paths = [tmp_path / "bands" / "ab"[i % 2] / f"{i}.tif" for i in range(len(values))]
    for path, image in zip(paths, values, strict=True):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(_measured._tiff(image))
    windows = [(0, 0.5), (0.2, 1), (0.1, 0.9)]
    flags = {"model": "lenet", "resize": 28, "epochs": 1, "batch": 4, "threads": 1}
    with convoy.train(data=tmp_path / "bands", bands=(4, 3, 2), intensity=windows, **flags) as model:
        want = scores(model.predict(paths))
        assert scores(model.predict(values)) == want
        assert scores(model.predict(values[0])) == scores(model.predict(np.moveaxis(values[0], -1, 0))) == want[:1]
        whole = (values[0] * 4000 - 1000).astype("int16")
        got = model.predict([whole, whole.astype("float64")], intensity=(-1000, 3000))
        assert scores(got[:1]) == scores(got[1:]) and got[0].intensity == "-1000:3000"
