"""Measures PyTorch's training step on request, so that it is imported and compiled only once. Each line of input,

  {"setting": {"layout": "nhwc", "compiled": false, "bfloat16": false}, "seconds": 1.2}

gets a line with images_per_second, of the median step, and cpu_seconds. 0 seconds only prepare the setting."""
import argparse
import functools
import json
import statistics
import sys
import time

from tuned import tune


def main() -> None:
    ap = argparse.ArgumentParser()
    ap.add_argument("--model", required=True)
    ap.add_argument("--threads", type=int, default=1)
    ap.add_argument("--batch", type=int, default=32)
    a = ap.parse_args()
    tune(a.threads)

    from step import Step, measure, prepare, start, warm_up

    @functools.cache
    def warm_step(layout: str, compiled: bool, bfloat16: bool) -> Step:
        step = prepare(a.model, a.batch, layout, compiled, bfloat16)
        warm_up(step)
        return step

    start(a.threads)
    for line in sys.stdin:
        request, answer = json.loads(line), {}
        step = warm_step(**request["setting"])
        if request["seconds"] > 0:
            before = time.process_time()
            answer["images_per_second"] = a.batch / statistics.median(measure(step, request["seconds"]))
            answer["cpu_seconds"] = time.process_time() - before
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    main()
