import re
import shutil
from pathlib import Path

import numpy as np
import pytest
from helpers import CLASSES, TINY, program, programs

import convoy


def test_the_default_run_has_the_digest_of_the_readme(capsys):
    run = convoy.train()
    readme = (Path(__file__).parents[2] / "README.md").read_text(encoding="utf-8")
    assert run.digest == re.search(r"^digest +(\w{64})$", readme, re.MULTILINE)[1]
    assert run.test_accuracy > 0.98
    assert run.path == Path.cwd() / "runs" / "lenet-relu-1"
    assert list(run.to_pandas().epoch) == [1, 2, 3]
    printed = capsys.readouterr()
    assert "epoch 3/3" in printed.err and printed.out == ""
    assert programs() == []


def test_open_gives_the_same_figures(run, monkeypatch):
    monkeypatch.chdir(run.path.parent)
    opened = convoy.open(run.path.name)
    monkeypatch.chdir(run.path)
    assert (opened.digest, opened.test_accuracy, opened.history) == (run.digest, run.test_accuracy, run.history)
    assert opened.evaluate().test_accuracy == run.test_accuracy
    with pytest.raises(AttributeError, match="test_accuracy"):
        _ = opened.accuracy_of_test
    with pytest.raises(convoy.BadInput, match="missing"):
        convoy.open("./missing")


def test_a_repeated_call_returns_the_run_and_never_replaces_it(photos):
    data = shutil.copytree(photos, "photos")
    first = convoy.train(data=data, out="a", **TINY)
    written = Path(first.model_file).stat().st_mtime_ns
    assert convoy.train(data=data, out="a", **TINY).digest == first.digest
    with pytest.raises(convoy.BadInput, match="seed is 1, not 2"):
        convoy.train(data=data, out="a", seed=2, **TINY)
    Path(data, CLASSES[0], "0.png").unlink()
    with pytest.raises(convoy.BadInput, match="images or their labels have changed"):
        convoy.train(data=data, out="a", **TINY)
    with pytest.raises(convoy.BadInput, match="not empty"):
        convoy.train(data=data, out=data, **TINY)
    assert Path(first.model_file).stat().st_mtime_ns == written


def test_folds_give_a_pooled_accuracy_and_a_calibrated_model(photos):
    run = convoy.train(data=photos, folds=2, **TINY)
    pooled = run.cross_validation
    low, high = pooled.accuracy_interval
    assert run.test_accuracy is None and pooled.folds == 2 and low <= pooled.pooled_accuracy <= high
    assert Path(pooled.calibrated_file).exists() and Path(pooled.suspects_file).exists()
    assert convoy.open(run.path).evaluate().pooled_accuracy == pooled.pooled_accuracy


def test_a_positive_class_gives_sensitivity_and_specificity(photos, run):
    assert run.test_rates is None
    data = shutil.copytree(photos, "two", ignore=shutil.ignore_patterns(*CLASSES[2:]))
    model = {"layers": [{"type": "gap"}, {"type": "linear", "out": 2}]}
    trained = convoy.train(data=data, positive=CLASSES[0], **TINY | {"model": model})
    rates, evaluation = trained.test_rates, trained.evaluate()
    assert isinstance(rates, convoy.Rates) and rates == convoy.open(trained.path).test_rates
    assert (rates.positive_class, rates.sensitivity) == (CLASSES[0], rates.true_positives / rates.positive_examples)
    assert (rates.sensitivity, rates.specificity) == (evaluation.sensitivity, evaluation.specificity)
    assert rates.sensitivity_interval == evaluation.sensitivity_interval
    assert repr(trained).index("test_rates.sensitivity") < repr(trained).index("test_accuracy")


def test_a_run_is_trained_further(run):
    assert convoy.train(resume=run).path == run.path
    longer = convoy.train(resume=run, epochs=4, out="longer")
    assert longer.epochs == 4 and longer.digest != run.digest
    assert convoy.train(resume=run, epochs=4, out="longer").digest == longer.digest
    with pytest.raises(convoy.BadInput, match="another run"):
        convoy.train(resume=run, epochs=5, out="longer")


def test_a_sweep_gives_its_winner(photos, files):
    Path("sweep.yaml").write_text("sweep:\n  parameters:\n    optimizer.lr: [0.001, 0.2]\n")
    for _ in range(2):
        with convoy.train(sweep="sweep.yaml", data=photos, out="sweep", **TINY) as sweep:
            assert len(sweep.trials.to_pandas()) == 2
            assert sweep.digest == sweep.winner.digest == convoy.open("sweep").digest
            assert sweep.predict(files).labels == sweep.class_names == CLASSES
            assert len(sweep.predict(np.zeros((3, 12, 16)))) == 1


def test_cautions_reach_the_user(photos, capsys):
    run = convoy.train(data=photos, no_progress=True, **TINY)
    printed = " ".join(capsys.readouterr().err.split())
    assert run.cautions
    for caution in run.cautions:
        assert caution.text in printed


def test_a_question_is_an_error(photos):
    data = Path(shutil.copytree(photos / CLASSES[0], "photos"))
    rows = [f"{i}.png,{'ab'[i % 2]},{'xy'[i % 3 > 0]}\n" for i in range(100)]
    (data / "labels.csv").write_text("file,colour,shape\n" + "".join(rows))
    with pytest.raises(convoy.BadInput, match="--label-column"):
        convoy.train(data=data)


def test_a_dry_run_is_refused():
    with pytest.raises(convoy.BadInput, match="takes no dry_run="):
        convoy.train(dry_run=True)


def test_a_dry_run_estimates_the_time(tmp_path):
    plan = convoy.dry_run(max_steps=2, out=tmp_path / "run")
    assert plan.estimated_seconds > 0
    assert "epoch_examples" in plan.job_file
    assert not (tmp_path / "run").exists()


def test_other_commands(run):
    assert [job.digest for job in convoy.command("job list", run)] == [run.digest]
    assert len(convoy.command("job ledger", run)) > 1
    assert convoy.command("version") == program("version")
    assert convoy.plot(run, out="curves.svg").content == Path("curves.svg").read_bytes()
    assert convoy.sample("digits", number=4)._repr_png_().startswith(b"\x89PNG")
    layers = [{"type": "conv", "out": 2, "kernel": 3, "stride": 2}, {"type": "gap"}, {"type": "linear", "out": 10}]
    assert convoy.summary({"layers": layers}).layers[0].output == [2, 13, 13]
