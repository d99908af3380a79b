"""Runs an ONNX file in ONNX Runtime, or in OpenVINO if its input is [N][3][224][224]. Call tuned.tune first."""

import functools
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

type Images = NDArray[np.float32]
Call = Callable[[], object]


class Setting(NamedTuple):
    """2x4 is two streams, which divide the threads between them, with batches of 4."""

    streams: int
    batch: int

    def __str__(self) -> str:
        return f"{self.streams}x{self.batch}"


def parse_setting(text: str) -> Setting:
    return Setting(*map(int, text.split("x")))


def settings(threads: int) -> list[Setting]:
    return sorted({Setting(1, 1), Setting(1, 8), Setting(threads, 1), Setting(threads, 4)})


class OnnxRuntime:
    """The streams share one session's weights."""

    def __init__(self, file: str, s: Setting, threads: int) -> None:
        import onnxruntime as ort

        options = ort.SessionOptions()
        options.intra_op_num_threads = threads // s.streams
        options.add_session_config_entry("session.set_denormal_as_zero", "1")
        self.session = ort.InferenceSession(file, options, providers=["CPUExecutionProvider"])
        self.version: str = ort.__version__

    def stream(self, x: Images) -> Callable[[], Any]:
        """Returns a call that computes the scores of x."""
        feed = {self.session.get_inputs()[0].name: x}
        return lambda: self.session.run(None, feed)[0]


class OpenVino:
    """OpenVINO is faster with a fixed shape, and would choose bfloat16 where the CPU has it."""

    def __init__(self, file: str, s: Setting, threads: int) -> None:
        import openvino as ov

        core = ov.Core()
        model = core.read_model(file)
        model.reshape([s.batch, 3, 224, 224])
        options = {
            "INFERENCE_PRECISION_HINT": "f32",
            "INFERENCE_NUM_THREADS": threads,
            "NUM_STREAMS": str(s.streams),
            "PERFORMANCE_HINT": "LATENCY" if s.streams == 1 else "THROUGHPUT",
            "CPU_DENORMALS_OPTIMIZATION": True,
        }
        self.compiled = core.compile_model(model, "CPU", options)
        self.version: str = ov.__version__.split("-")[0]

    def stream(self, x: Images) -> Callable[[], Any]:
        """Returns a call that computes the scores of x."""
        import openvino as ov

        request = self.compiled.create_infer_request()
        request.set_input_tensor(ov.Tensor(x))
        return lambda: request.infer(share_outputs=True)[0]

    def convolutions(self) -> set[str]:
        """Returns the names of the kernels that OpenVINO has chosen for them, such as jit_avx2_1x1_I8."""
        layers = [op.get_rt_info() for op in self.compiled.get_runtime_model().get_ops()]
        return {i["primitiveType"].astype(str) for i in layers if i["layerType"].astype(str) == "Convolution"}


Runtime = OnnxRuntime | OpenVino
RUNTIMES: dict[str, type[Runtime]] = {"onnxruntime": OnnxRuntime, "openvino": OpenVino}


def median_seconds(call: Call, seconds: float) -> float:
    times: list[float] = []
    while sum(times) < seconds:
        begin = time.perf_counter()
        call()
        times.append(time.perf_counter() - begin)
    return statistics.median(times)


class Streams:
    """A file that is ready to be measured in one setting. Its buffers have grown."""

    def __init__(
        self, runtime: str, file: str, s: Setting, threads: int, image: tuple[int, ...] = (3, 224, 224)
    ) -> None:
        self.runtime, self.setting = RUNTIMES[runtime](file, s, threads), s
        x = np.random.default_rng(1).standard_normal((s.batch, *image), dtype=np.float32)
        self.calls = [self.runtime.stream(x) for _ in range(s.streams)]
        with ThreadPoolExecutor(s.streams) as streams:
            list(streams.map(lambda call: call(), self.calls))

    def images_per_second(self, seconds: float) -> float:
        with ThreadPoolExecutor(self.setting.streams) as streams:
            times = streams.map(functools.partial(median_seconds, seconds=seconds), self.calls)
            return sum(self.setting.batch / t for t in times)
