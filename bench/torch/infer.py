"""Speed of an ONNX file in ONNX Runtime or OpenVINO, in float32; prints one JSON line.

  infer.py --runtime openvino --model resnet18.onnx --threads 2 --seconds 1

It measures the median latency of one image on all threads, and the images/s of a setting: 2x4 is
two streams of one thread each, with batches of 4. Without --setting it first finds the fastest."""
import argparse
import json
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from tuned import tune

ap = argparse.ArgumentParser()
ap.add_argument("--runtime", required=True, choices=["onnxruntime", "openvino"])
ap.add_argument("--model", required=True, nargs="+", help="ONNX files of one network, whose input is [N][3][224][224]; the fastest counts")
ap.add_argument("--threads", type=int, default=1)
ap.add_argument("--seconds", type=float, default=1, help="for each figure")
ap.add_argument("--setting", help="STREAMSxBATCH")
a = ap.parse_args()
tune(a.threads)

import numpy as np

Call = Callable[[], object]


class Setting(NamedTuple):
    streams: int
    batch: int


def images(batch: int) -> np.ndarray:
    return np.random.default_rng(1).standard_normal((batch, 3, 224, 224), dtype=np.float32)


def onnx_runtime(file: str, s: Setting) -> tuple[str, list[Call]]:
    """Returns the version, and a call for each stream. The streams share one session's weights."""
    import onnxruntime as ort

    options = ort.SessionOptions()
    options.intra_op_num_threads = a.threads // s.streams
    options.add_session_config_entry("session.set_denormal_as_zero", "1")
    session = ort.InferenceSession(file, options, providers=["CPUExecutionProvider"])
    feed = {session.get_inputs()[0].name: images(s.batch)}
    return ort.__version__, [lambda: session.run(None, feed)] * s.streams


def openvino(file: str, s: Setting) -> tuple[str, list[Call]]:
    """The same. OpenVINO is faster with a fixed shape, and would choose bfloat16 where the CPU has it."""
    import openvino as ov

    core, x = ov.Core(), images(s.batch)
    model = core.read_model(file)
    model.reshape(list(x.shape))
    compiled = core.compile_model(model, "CPU", {
        "INFERENCE_PRECISION_HINT": "f32", "INFERENCE_NUM_THREADS": a.threads, "NUM_STREAMS": str(s.streams),
        "PERFORMANCE_HINT": "LATENCY" if s.streams == 1 else "THROUGHPUT", "CPU_DENORMALS_OPTIMIZATION": True,
    })
    requests = [compiled.create_infer_request() for _ in range(s.streams)]
    for r in requests:
        r.set_input_tensor(ov.Tensor(x))
    return ov.__version__.split("-")[0], [lambda r=r: r.infer(share_outputs=True) for r in requests]


def median_seconds(call: Call, seconds: float) -> float:
    """Leaves out the first call, in which buffers grow."""
    call()
    times: list[float] = []
    while sum(times) < seconds:
        begin = time.perf_counter()
        call()
        times.append(time.perf_counter() - begin)
    return statistics.median(times)


def measure_file(file: str, s: Setting, seconds: float) -> tuple[str, float]:
    """Returns the runtime's version and the images/s of all streams."""
    version, calls = (openvino if a.runtime == "openvino" else onnx_runtime)(file, s)
    with ThreadPoolExecutor(s.streams) as streams:
        return version, sum(s.batch / t for t in streams.map(lambda call: median_seconds(call, seconds), calls))


def measure(s: Setting, seconds: float) -> tuple[str, float]:
    return max(measure_file(file, s, seconds) for file in a.model)


if a.setting:
    best = Setting(*map(int, a.setting.split("x")))
else:
    settings = {Setting(1, 1), Setting(1, 8), Setting(a.threads, 1), Setting(a.threads, 4)}
    best = max(sorted(settings), key=lambda s: measure(s, a.seconds / 2)[1])
version, rate = measure(best, a.seconds)
latency = 1 / measure(Setting(1, 1), a.seconds)[1]
print(json.dumps({"version": version, "setting": f"{best.streams}x{best.batch}", "images_per_second": rate, "latency_seconds": latency}))
