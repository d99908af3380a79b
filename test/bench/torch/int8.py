"""Speed and answers of an ONNX file after static quantisation to int8 by ONNX Runtime or by OpenVINO's NNCF.

  int8.py answers --runtime openvino --model DIR/resnet18.onnx [--avx2]
  int8.py speed --runtime openvino --model DIR/resnet18.onnx --threads 2 [--avx2]

answers prints each photo's class. speed answers each line of input, such as
{"seconds": 0.5}, with a line that has the images/s of the fastest setting. 0 seconds only prepare it.

DIR/photos.json lists the photos, which are prepared as the metadata of Convoy's export says. The quantised
file, the answers and the fastest setting are kept in DIR."""

import argparse
import contextlib
import json
import os
import statistics
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from tuned import tune

if __name__ == "__main__":
    tune(1)  # the runtimes have their own threads

import cached
import numpy as np
import onnx
from interop_metadata import prepare
from runtimes import RUNTIMES, Images, OpenVino, Runtime, Setting, Streams, parse_setting, settings

CALIBRATION_PHOTOS = 64
SEARCH_TURNS, SEARCH_SECONDS = 3, 0.15
SPIN_SECONDS = 0.1  # idle threads spin for less than this before they sleep


def cpu_flags() -> list[str]:
    info = Path("/proc/cpuinfo")
    return info.read_text().split() if info.exists() else []


def quantise_onnx_runtime(model: Path, photos: list[Images], to: Path) -> None:
    """Without VNNI, sums of two products saturate at 16 bits, so ONNX Runtime's guide advises weights of 7 bits."""
    from onnxruntime import quantization

    network = onnx.load(model)

    class Reader:
        feeds = iter([{network.graph.input[0].name: x} for x in photos])

        def get_next(self) -> dict[str, Images] | None:
            return next(self.feeds, None)

    quantization.quant_pre_process(network, to, skip_symbolic_shape=True)  # folds the normalisations
    quantization.quantize_static(
        to,
        to,
        Reader(),
        quant_format=quantization.QuantFormat.QDQ,
        per_channel=True,
        reduce_range=not {"avx512_vnni", "avx_vnni", "asimddp"} & set(cpu_flags()),
        activation_type=quantization.QuantType.QUInt8,
        weight_type=quantization.QuantType.QInt8,
    )


def quantise_openvino(model: Path, photos: list[Images], to: Path) -> None:
    """OpenVINO finds the weights by the name of the network's file, so they get their final name."""
    import nncf
    import openvino as ov

    ov.save_model(nncf.quantize(ov.Core().read_model(model), nncf.Dataset(photos), subset_size=len(photos)), to, False)
    to.with_suffix(".bin").rename(model.with_suffix(".openvino.bin"))


class Rival:
    def __init__(self, runtime: str, model: Path, avx2: bool) -> None:
        self.runtime, self.model = runtime, model
        self.limited = avx2 and runtime == "openvino"  # ONNX Runtime has no such setting
        if self.limited:
            os.environ["ONEDNN_MAX_CPU_ISA"] = "AVX2"
        self.file = cached.file(
            model.with_suffix(f".{runtime}.{'xml' if runtime == 'openvino' else 'onnx'}"), self.quantise
        )

    def prepared(self, most: int | None = None) -> Iterator[Images]:
        metadata = {entry.key: entry.value for entry in onnx.load(self.model).metadata_props}
        for path in cached.photos(self.model.parent, most):
            yield np.ascontiguousarray(prepare(Path(path), json.loads(metadata["input"]))[0])

    def quantise(self, to: Path) -> None:
        photos = list(self.prepared(CALIBRATION_PHOTOS))
        with contextlib.redirect_stdout(sys.stderr):
            (quantise_openvino if self.runtime == "openvino" else quantise_onnx_runtime)(self.model, photos, to)

    def kept(self, what: str) -> Path:
        return self.model.with_suffix(f".{self.runtime}{'-avx2' * self.limited}.{what}.json")

    def describe(self, runtime: Runtime) -> str:
        """Returns the version and the widest instructions: those of OpenVINO's convolutions, or else the processor's."""
        names = " ".join(runtime.convolutions() if isinstance(runtime, OpenVino) else cpu_flags())
        widest = (title for title, name in (("AMX", "amx"), ("AVX-512", "avx512"), ("AVX2", "avx2")) if name in names)
        return f"{runtime.version} with {next(widest, 'other instructions')}"

    def answers(self, threads: int) -> dict[str, object]:
        runtime = RUNTIMES[self.runtime](str(self.file), Setting(1, 1), threads)
        classes = [int(runtime.stream(x)().argmax()) for x in self.prepared()]
        return {"runtime": self.describe(runtime), "classes": classes}

    def fastest(self, threads: int) -> str:
        """The settings alternate, because the machine's speed drifts."""
        rates: dict[Streams, list[float]] = {
            Streams(self.runtime, str(self.file), s, threads): [] for s in settings(threads)
        }
        for _ in range(SEARCH_TURNS):
            for streams, seen in rates.items():
                seen.append(streams.images_per_second(SEARCH_SECONDS))
                time.sleep(SPIN_SECONDS)
        return str(max(rates, key=lambda streams: statistics.median(rates[streams])).setting)

    def serve(self, threads: int) -> None:
        setting = cached.value(self.kept(f"setting-{threads}"), lambda: self.fastest(threads))
        streams = Streams(self.runtime, str(self.file), parse_setting(setting), threads)
        description = {"runtime": self.describe(streams.runtime), "setting": setting}
        for line in sys.stdin:
            seconds, before = json.loads(line)["seconds"], time.process_time()
            rate = streams.images_per_second(seconds) if seconds > 0 else 0
            time.sleep(SPIN_SECONDS)
            figures = {"images_per_second": rate, "cpu_seconds": time.process_time() - before}
            print(json.dumps(description | figures), flush=True)


def main() -> None:
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("what", choices=["answers", "speed"])
    ap.add_argument("--runtime", required=True, choices=list(RUNTIMES))
    ap.add_argument("--model", required=True, type=Path)
    ap.add_argument("--threads", type=int, default=1)
    ap.add_argument("--avx2", action="store_true", help="limit OpenVINO to AVX2")
    a = ap.parse_args()
    rival = Rival(a.runtime, a.model, a.avx2)
    if a.what == "answers":
        print(json.dumps(cached.value(rival.kept("answers"), lambda: rival.answers(a.threads))))
    else:
        rival.serve(a.threads)


if __name__ == "__main__":
    main()
