"""Speed of an ONNX file in ONNX Runtime or OpenVINO, in float32; prints one JSON line.

  infer.py --runtime openvino --model resnet18.onnx --threads 2 --seconds 1

It measures the median latency of one image on all threads, and the images/s of a setting: 2x4 is
two streams of one thread each, with batches of 4. Without --setting it first finds the fastest."""
import argparse
import json

from tuned import tune

ap = argparse.ArgumentParser()
ap.add_argument("--runtime", required=True, choices=["onnxruntime", "openvino"])
ap.add_argument("--model", required=True, nargs="+", help="ONNX files of one network, whose input is [N][3][224][224]; the fastest counts")
ap.add_argument("--threads", type=int, default=1)
ap.add_argument("--seconds", type=float, default=1, help="for each figure")
ap.add_argument("--setting", help="STREAMSxBATCH")
a = ap.parse_args()
tune(a.threads)

from runtimes import Setting, Streams, parse_setting, settings


def measure_file(file: str, s: Setting, seconds: float) -> tuple[str, float]:
    """Returns the runtime's version and the images/s of all streams."""
    streams = Streams(a.runtime, file, s, a.threads)
    return streams.runtime.version, streams.images_per_second(seconds)


def measure(s: Setting, seconds: float) -> tuple[str, float]:
    return max(measure_file(file, s, seconds) for file in a.model)


best = parse_setting(a.setting) if a.setting else max(settings(a.threads), key=lambda s: measure(s, a.seconds / 2)[1])
version, rate = measure(best, a.seconds)
latency = 1 / measure(Setting(1, 1), a.seconds)[1]
print(json.dumps({"version": version, "setting": str(best), "images_per_second": rate, "latency_seconds": latency}))
