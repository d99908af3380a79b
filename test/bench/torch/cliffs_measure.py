"""Measures a case of cliffs.py in Convoy, PyTorch and ONNX Runtime. Import this after tuned.tune.

Each measurement of a rival runs in a fork of this process. So PyTorch is imported once, each case has its
own peak memory, and no rival's threads are alive while Convoy is measured."""

import contextlib
import functools
import gc
import json
import multiprocessing
import re
import statistics
import subprocess
import sys
import tempfile
import warnings
from collections import defaultdict
from collections.abc import Callable
from concurrent.futures import BrokenExecutor, ProcessPoolExecutor
from pathlib import Path
from typing import NamedTuple

import step
import torch
import torchvision
from layer_lists import CLASSES, Case
from layer_modules import sequential
from runtimes import Setting, Streams, settings


class Sample(NamedTuple):
    images_per_second: float
    mib: float


def peak_mib(process: int | str = "self") -> float:
    """Returns the peak resident memory, or 0 once the process has ended. ru_maxrss would include the parent's."""
    peak = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process}/status").read_text())
    return int(peak[1]) / 1024 if peak else 0


def in_fork[T](function: Callable[..., T], *args: object) -> T:
    """Without gc.freeze, a collection in the fork would copy the pages of all modules."""
    with ProcessPoolExecutor(1, multiprocessing.get_context("fork"), gc.freeze) as fork:
        return fork.submit(function, *args).result()


@functools.cache
def constructor(library: str) -> Callable[..., torch.nn.Module]:
    if library == "timm":
        import timm

        return functools.partial(timm.create_model, num_classes=CLASSES)
    return functools.partial(torchvision.models.get_model, num_classes=CLASSES)


def network(case: Case) -> torch.nn.Module:
    """Returns the library's own module if there is one. Its tensors must have the sizes of the list's."""
    torch.manual_seed(1)
    if not case.module:
        return sequential(case.layers, case.image)
    library, name = case.module.split(".")
    net = constructor(library)(name)
    with torch.device("meta"):
        listed = sequential(case.layers, case.image)
    if sorted(p.shape for p in net.parameters()) != sorted(p.shape for p in listed.parameters()):
        raise SystemExit(f"the layers of {case.name} differ from {case.module}: correct cliffs_named.py")
    return net


def export(case: Case, file: str) -> None:
    """The exporter that traces takes a fraction of the time of the default one."""
    warnings.simplefilter("ignore")
    example = (torch.zeros(2, *case.image),)
    with contextlib.redirect_stdout(sys.stderr):
        torch.onnx.export(network(case).eval(), example, file, dynamo=False, input_names=["x"], dynamic_axes={"x": [0]})


class Comparison(NamedTuple):
    """training and prediction return each figure's value in each turn."""

    case: Case
    job: Path
    coordinator: str
    threads: int
    seconds: float
    turns: int

    def convoy(self, subcommand: str) -> Sample:
        command = [self.coordinator, "bench", subcommand, "--job", str(self.job), *self.case.flags()]
        command += ["--threads", str(self.threads), "--seconds", str(self.seconds), "-o", "json"]
        mib = 0.0
        with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
            while process.returncode is None:
                mib = max(mib, peak_mib(process.pid))
                with contextlib.suppress(subprocess.TimeoutExpired):
                    printed, _ = process.communicate(timeout=0.05)
        if process.returncode:
            raise SystemExit(f"exit code {process.returncode}: {' '.join(command)}")
        return Sample(json.loads(printed)["images_per_second"], mib)

    def pytorch(self, layout: str) -> tuple[Sample, float]:
        """Also returns the MiB that Python and its modules had before the network was built."""
        idle = peak_mib()
        step.start(self.threads)
        take = step.step_of(network(self.case), self.case.image, self.case.batch, layout)
        take()  # oneDNN generates its kernels
        times = step.measure(take, 0) + step.measure(take, self.seconds)  # the heap may still grow in the first
        return Sample(self.case.batch / statistics.median_low(times), peak_mib()), idle

    def fastest_layout(self, layouts: list[str]) -> tuple[tuple[Sample, float], str]:
        """PyTorch crashes on a few shapes in one layout. Then the other one counts."""
        results = []
        for layout in layouts:
            try:
                results.append((in_fork(self.pytorch, layout), layout))
            except BrokenExecutor:
                print(f"PyTorch crashed on {self.case.name} in {layout}", file=sys.stderr)
        if not results:
            raise SystemExit(f"PyTorch cannot train {self.case.name}: choose other cases with --seed or --only")
        return max(results)

    def onnx_runtime(self, file: str, candidates: list[Setting]) -> tuple[float, Setting]:
        return max(
            (Streams("onnxruntime", file, s, self.threads, self.case.image).images_per_second(self.seconds), s)
            for s in candidates
        )

    def training(self) -> dict[str, list[float]]:
        """The first turn finds PyTorch's faster layout."""
        constructor(self.case.module.partition(".")[0])  # imports the library before the forks
        figures, layouts = defaultdict(list), ["nhwc", "nchw"]
        for _ in range(self.turns):
            ours = self.convoy("step")
            (theirs, idle), best = self.fastest_layout(layouts)
            layouts = [best]
            for program, sample in ("convoy", ours), ("pytorch", theirs):
                figures[program].append(sample.images_per_second)
                figures[program + "_mib"].append(sample.mib)
            figures["pytorch_idle_mib"].append(idle)
        return figures

    def prediction(self) -> dict[str, list[float]]:
        """The first turn finds ONNX Runtime's fastest setting."""
        figures, candidates = defaultdict(list), settings(self.threads)
        with tempfile.NamedTemporaryFile(suffix=".onnx") as file:
            in_fork(export, self.case, file.name)
            for _ in range(self.turns):
                figures["convoy_prediction"].append(self.convoy("infer").images_per_second)
                speed, best = in_fork(self.onnx_runtime, file.name, candidates)
                figures["onnxruntime"].append(speed)
                candidates = [best]
        return figures
