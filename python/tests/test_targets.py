"""Regression, and the threshold of two classes."""

import json
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import convoy
from convoy._handover import on_disk

RANDOM = np.random.default_rng(1)
LEVELS = RANDOM.integers(0, 150, (300, 3))  # of each colour
X = (RANDOM.integers(0, 100, (300, 8, 8, 3)) + LEVELS[:, None, None]).astype("uint8")
RED = LEVELS[:, 0]
FRAME = pd.DataFrame({"file": list(X), "year": 2000 + RED / 15, "mass": LEVELS[:, 1] * 1e-8})
FIGURES = FRAME[["year", "mass"]]


def tiny(outputs, *end):
    layers = [{"type": "gap"}, {"type": "linear", "out": outputs}, *({"type": name} for name in end)]
    return {"model": {"layers": layers}, "optimizer": "adam", "lr": 0.2, "epochs": 8, "batch": 16, "threads": 1}


@pytest.mark.parametrize(
    ("flags", "targets", "said"),
    [
        ({"data": (X, RED / 2)}, ["target"], "targets of a regression"),
        ({"data": (X, RED / 200)}, ["target"], "probabilities of classes"),
        ({"data": list(zip(X, LEVELS / 2, strict=True))}, ["target_0", "target_1", "target_2"], "regression"),
        ({"data": (X, FRAME.year)}, ["year"], "regression"),
        ({"data": (X, RED[:, None]), "targets": "count"}, ["count"], ""),
        ({"data": (X, FIGURES), "targets": ["mass", "year"]}, ["year", "mass"], ""),
        ({"data": FRAME, "target_column": "mass,year"}, ["mass", "year"], ""),
        ({"data": FRAME, "targets": "mass"}, ["mass"], ""),
        ({"data": (X, RED), "classes": 200}, None, ""),
        ({"data": (X, RED % 2.0)}, None, ""),
        ({"data": (X, RED % 20)}, None, ""),
        ({"data": (X, np.eye(3)[RED % 3])}, None, ""),
    ],
)
def test_which_labels_are_targets(flags, targets, said, capsys):
    with on_disk(flags) as plain:
        content = Path(plain["data"]).read_bytes()
    header = json.loads(content[int.from_bytes(content[-8:], "little") :].splitlines()[0])
    notes = capsys.readouterr().err
    assert header.get("targets") == targets and said in notes and bool(said) == bool(notes)


@pytest.mark.parametrize("labels", [RED, RED % 5.0])
def test_labels_that_may_be_counts_are_refused_unless_a_module_has_their_outputs(labels):
    nn, count = pytest.importorskip("torch.nn"), int(labels.max()) + 1
    for model in None, nn.Linear(192, 1):
        refusal = pytest.raises(convoy.BadInput, match=f"classes={count} .*targets=")
        with refusal, on_disk({"data": (X, labels), "model": model}):
            pass
    with on_disk({"data": (X, labels), "model": nn.Linear(192, count)}) as flags:
        assert Path(flags["data"]).exists()


def test_a_value_outside_the_training_range_is_marked(capsys: pytest.CaptureFixture[str]) -> None:
    with convoy.train(data=(X, RED), targets="count", **tiny(1)) as run:
        answers = run.predict([X[0], np.full_like(X[0], (255, 100, 100)), X[1]])
    assert [a.out_of_range for a in answers] == [[], ["count"], []]
    assert "out_of_range" in repr(answers) and "out_of_range" not in repr(answers[0])
    assert list(answers.to_pandas()["out_of_range"].notna()) == [False, True, False]
    assert "outside the range of the training values" in capsys.readouterr().err


def test_a_calibrated_regression_marks_unfamiliar_images() -> None:
    data = {"train": (X[:200], RED[:200]), "test": (X[200:], RED[200:])}
    with convoy.train(data=data, targets="count", **tiny(1)) as run:
        plain = run.predict(X[200:])
        run.calibrate(accept=0.9)
        answers = run.predict(X[200:])
    assert 0 < answers.to_pandas()["unfamiliar"].sum() <= 10 and plain[0].unfamiliar is None
    assert np.array_equal(answers, plain)


def test_one_target():
    data = {"train": (X[:200], RED[:200]), "test": (X[200:], RED[200:])}
    with convoy.train(data=data, targets="count", **tiny(1)) as run:
        answers = run.predict(X[200:])
    assert abs(np.asarray(answers) - RED[200:]).mean() == pytest.approx(run.test_metrics.mae, rel=1e-4)
    assert run.test_metrics.mae < run.test_baselines.mae / 4 and run.test_accuracy is None
    assert answers[0].values == {"count": answers[0].value} and "predicted_count" in answers.to_pandas()
    with pytest.raises(ValueError, match="no classes"):
        assert answers.labels

    evaluation = convoy.open(run.path / "model.safetensors").evaluate(data=data, plot=True)
    assert evaluation.test_metrics.mae == pytest.approx(run.test_metrics.mae)
    assert evaluation.plot_picture and evaluation.mistakes_picture and "true_count" in repr(evaluation.largest_errors)
    worse = convoy.train(data=data, targets="count", **tiny(1) | {"lr": 1e-4})
    comparison = convoy.compare(worse, run, data=data["test"])
    assert comparison.verdict == "better" and list(comparison.to_pandas().name) == ["count"]
    for result in run, run.history, evaluation, comparison:
        assert "test_metrics.mae" in repr(result) and "accuracy<" not in result._repr_html_()


def test_a_head_keeps_its_answers_on_other_data():
    run = convoy.train(data=FRAME, target_column=["year", "mass"], **tiny(2))
    assert run.evaluate(data=FRAME).test_metrics.r2 > 0.9
    assert run.evaluate(data=(X, FRAME[["mass", "year"]])).test_metrics.r2 > 0.9
    with pytest.raises(convoy.BadInput, match='targets "a,b", not "year,mass"'):
        run.evaluate(data=(X, FIGURES), targets=["a", "b"])
    resting = {"data": FRAME[RED > 90], "target_column": ["mass", "year"], "lr": 1e-9, "threads": 1}
    for start in {"weights": run}, {"weights": run.export("m.safetensors").file}, {"resume": run, "epochs": 9}:
        with run, convoy.train(**start, **resting) as later:
            difference = np.asarray(later.predict(X[:9]))[:, ::-1] - np.asarray(run.predict(X[:9]))
        assert (abs(difference) < 1e-3 * FIGURES.std().to_numpy()).all(), start


def test_a_cluster_trains_a_regression(addr):
    job = convoy.submit(addr=addr, data=(X, RED), targets="count", **tiny(1) | {"threads": None}).wait()
    assert job.test_metrics.r2 > 0.9 and "test_metrics.mae" in repr(job)
    assert job.model().evaluate(data=(X[:50], RED[:50])).target_scores[0].name == "count"


def test_folds_find_a_wrong_value():
    values = np.where(np.arange(300) == 17, 400, RED)
    run = convoy.train(data=(X, values), targets="=count", folds=3, **tiny(1))
    first = run.suspects[0]
    assert (first.position, first.target, first.label) == (17, "=count", 400) and "pooled_metrics.mae" in repr(run)


def test_predictions_obey_a_threshold(capsys):
    labels = np.where(RED + LEVELS[::-1, 1] > 150, "cancer", "normal")
    job = tiny(1, "sigmoid") | {"positive": "cancer", "loss": "binary-cross-entropy", "validation": 0.4}
    with convoy.train(data=(X, labels), **job) as run:
        assert 'high for the class "cancer"' in capsys.readouterr().err
        found = run.predict(X).labels.count("cancer")
        run.calibrate(sensitivity=0.98)
        assert run.predict(X).labels.count("cancer") > found
        run.calibrate(threshold=0.2)
        answers = run.predict(X)
    assert answers.labels == list(np.where(np.asarray(answers)[:, 0] > 0.2, "cancer", "normal"))
