"""Searches for networks on which Convoy is slow, by comparing its training step with PyTorch's. Needs Linux.

Progress and the summary go to stderr. Each case's job file is kept. Its first line has the flags
that `coordinator bench step --job FILE --layer-times` needs besides."""

import argparse
import json
import shutil
import statistics
import sys
from pathlib import Path
from typing import NamedTuple

from cliffs_drawn import drawn_case
from cliffs_named import named_cases
from layer_lists import Case
from tuned import tune

WORST = 10  # cases in the summary

# The figures whose quotients are shown.
TRAINING = "convoy", "pytorch"
PREDICTION = "convoy_prediction", "onnxruntime"
MEMORY = "convoy_mib", "pytorch_mib"


class Result(NamedTuple):
    labels: list[str]  # name, image, batch and micro-batches
    figures: dict[str, list[float]]

    def ratio(self, pair: tuple[str, str]) -> float:
        ours, theirs = (self.figures[name] for name in pair)
        return statistics.median(a / b for a, b in zip(ours, theirs, strict=True))

    def cell(self, title: str, pair: tuple[str, str], unit: str) -> str:
        if pair[0] not in self.figures:
            return ""
        ours, theirs = (statistics.median(self.figures[name]) for name in pair)
        return f"  {title} {self.ratio(pair):.2f} ({ours:.0f} ÷ {theirs:.0f} {unit})"

    def __str__(self) -> str:
        speeds = self.cell("training", TRAINING, "images/s") + self.cell("prediction", PREDICTION, "images/s")
        return "{:19}{:10} batch {:>3} in {:2}".format(*self.labels) + speeds + self.cell("memory", MEMORY, "MiB")


def arguments() -> argparse.Namespace:
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    ap.add_argument(
        "family", choices=["networks", "layers", "named"], help="drawn networks or layers, or known networks"
    )
    ap.add_argument("--seed", type=int, default=1, help="of the drawn cases")
    ap.add_argument("--count", type=int, default=100, help="number of drawn cases")
    ap.add_argument("--only", nargs="+", metavar="TEXT", help="measure the cases whose names contain one of these")
    ap.add_argument("--turns", type=int, default=1, help="measurements of each figure; 0 only writes the job files")
    ap.add_argument("--threads", type=int, default=2, help="of each program")
    ap.add_argument("--seconds", type=float, default=0.3, help="for each measurement")
    ap.add_argument("--predict", action="store_true", help="also compare prediction with ONNX Runtime in float32")
    ap.add_argument("--coordinator", default="bin/coordinator", help="the program to measure")
    ap.add_argument("--jobs", type=Path, default=Path("bin/cliffs"), help="folder for the job files")
    ap.add_argument("--json", action="store_true", help="print all samples to stdout")
    a = ap.parse_args()
    if min(a.count, a.threads, a.seconds) <= 0 or a.turns < 0:
        ap.error("want --count, --threads and --seconds above 0, and --turns from 0")
    if a.turns and not shutil.which(a.coordinator):
        ap.error(f"no program {a.coordinator}: run `make build`, or give --coordinator")
    return a


def write_jobs(a: argparse.Namespace) -> dict[Path, Case]:
    """Returns the chosen cases by their job files."""
    if a.family == "named":
        folder, cases = a.jobs / a.family, named_cases()
    else:
        folder, cases = a.jobs / f"{a.family}-{a.seed}", [drawn_case(a.family, a.seed, i) for i in range(a.count)]
    jobs = {folder / f"{c.name}.yaml": c for c in cases if not a.only or any(text in c.name for text in a.only)}
    if not jobs:
        sys.exit(f"--only matches none of {', '.join(c.name for c in cases)}")
    folder.mkdir(parents=True, exist_ok=True)
    for path, case in jobs.items():
        path.write_text(case.job_file())
    report(f"The job files are in {folder}. Ratios are Convoy ÷ its rival.")
    return jobs


def report(*lines: object) -> None:
    print(*lines, sep="\n", file=sys.stderr)


def report_worst(title: str, results: list[Result], pair: tuple[str, str]) -> None:
    ratios = [r.ratio(pair) for r in results]
    slower = sum(ratio < 1 for ratio in ratios)
    report(f"\n{title}: median {statistics.median(ratios):.2f}; {slower} of {len(ratios)} are slower. The worst:")
    report(*sorted(results, key=lambda r: r.ratio(pair))[:WORST])


def main() -> None:
    a = arguments()
    tune(a.threads)
    jobs = write_jobs(a)
    if a.turns == 0:
        return
    from cliffs_measure import Comparison

    results = []
    for path, case in jobs.items():
        comparison = Comparison(case, path, a.coordinator, a.threads, a.seconds, a.turns)
        figures = comparison.training() | (comparison.prediction() if a.predict else {})
        results.append(Result([case.name, str(case.image), str(case.batch), str(case.micro_batches)], figures))
        report(results[-1])
    report_worst("Training", results, TRAINING)
    if a.predict:
        report_worst("Prediction", results, PREDICTION)
    report("\nThe highest ratio of peak memory:", max(results, key=lambda r: r.ratio(MEMORY)))
    if a.json:
        print(json.dumps([r._asdict() for r in results]))


if __name__ == "__main__":
    main()
