#!/usr/bin/env python3
"""Measures `train --folds 5` with DINOv2 on the JPEG photos below a folder, and prints JSON.

A photo's class is the name of its own folder. Each run reads a table of labels, so no photo is copied.

suspects: falsifies a tenth of the labels, and counts them among as many top suspects. It also counts
  them for cleanlab's two rankings, with a logistic regression on the features of `model embed`.
intervals: draws small sets, and counts how often the pooled interval holds the final model's
  accuracy on all other photos.

It needs no PyTorch. `suspects` needs cleanlab.
"""

import argparse
import csv
import json
import random
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

SIZES = 50, 100, 150


@dataclass
class Bench:
    coordinator: str
    photos: Path
    resize: int
    work: Path

    def labels(self) -> dict[str, str]:
        return {f.relative_to(self.photos).as_posix(): f.parent.name for f in sorted(self.photos.rglob("*.jpg"))}

    def run(self, *args: object) -> str:
        command = [str(arg) for arg in (self.coordinator, *args, "--threads", 1)]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode:
            raise SystemExit(done.stderr)
        return done.stdout

    def train(self, labels: dict[str, str], test: set[str], seed: int) -> tuple[Any, list[str]]:
        """Returns the run's result and its suspects' files."""
        with tempfile.TemporaryDirectory(dir=self.work) as name:
            table, run = Path(name, "labels.csv"), Path(name, "run")
            with table.open("w", newline="") as out:
                rows = [(file, label, "test" if file in test else "train") for file, label in labels.items()]
                csv.writer(out).writerows([("file", "label", "split"), *rows])
            data = "--data", self.photos, "--labels", table
            model = "--model", "dinov2-small", "--pretrained", "--resize", self.resize
            result = self.run("train", *data, *model, "--folds", 5, "--seed", seed, "--out", run, "-o", "json")
            with (run / "suspects.csv").open(encoding="utf-8-sig") as suspects:
                return json.loads(result), [row["file"] for row in csv.DictReader(suspects)]

    def cleanlab(self, labels: dict[str, str], seed: int) -> dict[str, list[str]]:
        """Returns all files, likeliest first, for each of cleanlab's rankings."""
        import numpy as np
        from cleanlab.rank import get_label_quality_scores
        from sklearn.linear_model import LogisticRegression
        from sklearn.model_selection import StratifiedKFold, cross_val_predict
        from sklearn.pipeline import make_pipeline
        from sklearn.preprocessing import StandardScaler

        features = self.work / "features.npy"
        if not features.exists():
            photos = [self.photos / file for file in labels]
            self.run("model", "embed", "dinov2-small", *photos, "--set", f"input.resize={self.resize}", "-o", features)
        given = np.unique(list(labels.values()), return_inverse=True)[1]
        head = make_pipeline(StandardScaler(), LogisticRegression(C=0.1, max_iter=1000))
        folds = StratifiedKFold(5, shuffle=True, random_state=seed)
        held_out = cross_val_predict(head, np.load(features), given, cv=folds, method="predict_proba")
        files = list(labels)
        return {
            method: [files[i] for i in np.argsort(get_label_quality_scores(given, held_out, method=method))]
            for method in ("self_confidence", "normalized_margin")
        }


def suspects(bench: Bench, seeds: int) -> None:
    true = bench.labels()
    print(json.dumps({"photos": len(true), "listed_without_falsifying": len(bench.train(true, set(), 1)[1])}))
    for seed in range(1, seeds + 1):
        rng = random.Random(seed)
        wrong = rng.sample(list(true), len(true) // 10)
        labels = true | {file: rng.choice(sorted(set(true.values()) - {true[file]})) for file in wrong}
        listed = bench.train(labels, set(), seed)[1]
        rankings = {"convoy": listed} | bench.cleanlab(labels, seed)
        found = {name: len(set(files[: len(wrong)]) & set(wrong)) for name, files in rankings.items()}
        counts = {"falsified": len(wrong), "listed": len(listed), "falsified_listed": len(set(listed) & set(wrong))}
        print(json.dumps({"seed": seed, **counts, "among_top": found}), flush=True)


def intervals(bench: Bench, sets: int) -> None:
    labels = bench.labels()
    classes = [[file for file in labels if labels[file] == name] for name in sorted(set(labels.values()))]
    held = 0
    for seed in range(1, sets + 1):
        rng, size = random.Random(seed), SIZES[seed % len(SIZES)]
        drawn = {file for files in classes for file in rng.sample(files, size // len(classes))}
        result = bench.train(labels, set(labels) - drawn, seed)[0]
        pooled, rest = result["cross_validation"], result["test_accuracy"]
        low, high = pooled["accuracy_interval"]
        held += low <= rest <= high
        row = {
            "seed": seed,
            "photos": len(drawn),
            "pooled": pooled["pooled_accuracy"],
            "low": low,
            "high": high,
            "rest": rest,
        }
        print(json.dumps(row), flush=True)
    print(json.dumps({"sets": sets, "held": held}))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("measurement", choices=["suspects", "intervals"])
    parser.add_argument("--coordinator", required=True)
    parser.add_argument("--photos", type=Path, required=True)
    parser.add_argument("--resize", type=int, default=112)
    parser.add_argument("--seeds", type=int, default=3, help="for suspects")
    parser.add_argument("--sets", type=int, default=100, help="for intervals")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        bench = Bench(args.coordinator, args.photos.resolve(), args.resize, Path(work))
        if args.measurement == "suspects":
            suspects(bench, args.seeds)
        else:
            intervals(bench, args.sets)


if __name__ == "__main__":
    main()
