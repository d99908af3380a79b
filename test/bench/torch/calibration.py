"""Measures `model calibrate` with Convoy's own commands, and prints a row of JSON for each data set.

    calibration.py --coordinator bin/coordinator --work DIR --sets flowers eurosat -- --model resnet18 --freeze backbone

A set has train/CLASS, and test/CLASS or val/CLASS. The flags after -- go to `train`. The results of
commands are kept in DIR, so an interrupted measurement continues.
Each half of the test images gets the temperature that was fitted on the other half.
"""

import argparse
import json
import random
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

BINS = 10
FOREIGN = 300  # images of each other set

Answer = tuple[float, bool]  # the top probability, and whether its class is right


def images(folder: Path) -> list[Path]:
    return sorted(folder.glob("*/*"))


def test_images(root: Path) -> list[Path]:
    return images(root / "test") or images(root / "val")


def copied(files: list[Path], to: Path) -> Path:
    for file in files:
        (to / file.parent.name).mkdir(parents=True, exist_ok=True)
        shutil.copyfile(file, to / file.parent.name / file.name)
    return to


def ece(answers: list[Answer]) -> float:
    excess = [0.0] * BINS
    for p, right in answers:
        excess[min(int(p * BINS), BINS - 1)] += p - right
    return sum(map(abs, excess)) / len(answers)


def noise_floor(answers: list[Answer]) -> float:
    """Returns the mean ECE of a perfectly calibrated model with these probabilities."""
    draw = random.Random(1).random
    return sum(ece([(p, draw() < p) for p, _ in answers]) for _ in range(200)) / 200


@dataclass
class Convoy:
    program: str
    work: Path
    train_flags: list[str]

    def run(self, name: str, *args: str | Path) -> Any:
        kept = self.work / f"{name}.json"
        if not kept.exists():
            command = [self.program, *args, "--threads", "1", "-o", "json"]
            kept.write_bytes(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
        return json.loads(kept.read_bytes())

    def trained(self, name: str, train: list[Path], test: list[Path]) -> Path:
        data, run = self.work / name, self.work / f"{name}-run"
        copied(train, data / "train")
        copied(test, data / "test")
        self.run(f"{name}-train", "train", "--data", data, "--out", run, *self.train_flags)
        self.run(f"{name}-calibrate", "model", "calibrate", run)
        return run

    def marked(self, name: str, run: Path, files: list[Path]) -> float:
        rows = self.run(name, "model", "predict", run / "calibrated.safetensors", copied(files, self.work / name))
        return sum(row["unfamiliar"] for row in rows) / len(rows)

    def cross_fitted(self, name: str, run: Path, test: list[Path]) -> dict[str, Any]:
        """Each half of the test images is classified with the temperature of the other half."""
        halves = [copied(test[i::2], self.work / f"{name}-half{i}") for i in range(2)]
        before: list[Answer] = []
        after: list[Answer] = []
        temperatures = []
        for fit, other in (halves, halves[::-1]):
            model = fit.with_suffix(".safetensors")
            t = self.run(fit.name, "model", "calibrate", run, "--data", fit, "--accept", "1", "-o", model)["temperature"]
            temperatures.append(t)
            for row in self.run(f"{fit.name}-predict", "model", "predict", model, other, "--all-scores"):
                p = [c["probability"] for c in row["predictions"]]
                right = row["predictions"][0]["name"] == Path(row["image"]).parent.name
                after.append((p[0], right))
                before.append((p[0] ** t / sum(x**t for x in p), right))
        return {
            "images": len(after),
            "accuracy": sum(right for _, right in after) / len(after),
            "temperatures": temperatures,
            "ece_before": ece(before),
            "ece_after": ece(after),
            "noise_floor": noise_floor(after),
        }

    def left_out(self, root: Path) -> dict[str, Any]:
        """Trains without the first class, and returns the share of its images that are marked."""
        train, test = images(root / "train"), test_images(root)
        absent = train[0].parent.name
        name = f"{root.name}-without"
        run = self.trained(name, [f for f in train if f.parent.name != absent], [f for f in test if f.parent.name != absent])
        files = [f for f in test if f.parent.name == absent]
        return {"left_out_class": absent, "left_out_images": len(files), "left_out_marked": self.marked(f"{name}-{absent}", run, files)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--coordinator", required=True)
    parser.add_argument("--work", type=Path, required=True, help="a folder for each choice of train's flags")
    parser.add_argument("--sets", type=Path, nargs="+", required=True)
    parser.add_argument("--only", nargs="+", help="names of the sets to train on (default all)")
    parser.add_argument("train_flags", nargs="*")
    args = parser.parse_args()
    args.work.mkdir(parents=True, exist_ok=True)
    convoy = Convoy(args.coordinator, args.work, args.train_flags)
    for root in args.sets:
        if args.only and root.name not in args.only:
            continue
        run = convoy.trained(root.name, images(root / "train"), test_images(root))
        row = {"set": root.name} | convoy.cross_fitted(root.name, run, test_images(root))
        for other in args.sets:
            if other != root:
                files = test_images(other)
                some = random.Random(1).sample(files, min(FOREIGN, len(files)))
                row[f"{other.name}_marked"] = convoy.marked(f"{root.name}-on-{other.name}", run, some)
        print(json.dumps(row | convoy.left_out(root)), flush=True)


if __name__ == "__main__":
    main()
