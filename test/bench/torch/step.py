"""PyTorch's training step and its measurement. Import this after tuned.tune."""
import time
from collections.abc import Callable

import torch
from torch import nn

import models

Step = Callable[[], None]


def start(threads: int) -> None:
    torch.set_flush_denormal(True)
    torch.set_num_threads(threads)


def network(model: str) -> nn.Module:
    torch.manual_seed(1)
    return models.init_xavier(models.MODELS[model][0]())


def prepare(model: str, batch: int, layout: str, compiled: bool = False, bfloat16: bool = False, train: bool = True) -> Step:
    """Returns the step of a new network, or without train its forward pass. The first call compiles."""
    return step_of(network(model), models.MODELS[model][1], batch, layout, compiled, bfloat16, train)


def step_of(net: nn.Module, image: tuple[int, ...], batch: int, layout: str, compiled: bool = False, bfloat16: bool = False, train: bool = True) -> Step:
    """Is prepare for any network with ten classes."""
    net.train(train)
    x = torch.randn(batch, *image)
    y = torch.randint(0, 10, (batch,))
    if layout == "nhwc":
        net = net.to(memory_format=torch.channels_last)
        x = x.contiguous(memory_format=torch.channels_last)
    if compiled:
        net = torch.compile(net)
    criterion = nn.CrossEntropyLoss()
    sgd = torch.optim.SGD(net.parameters(), lr=0.001, momentum=0)

    def forward() -> None:
        with torch.inference_mode(), torch.autocast("cpu", torch.bfloat16, enabled=bfloat16):
            net(x)

    def step() -> None:
        sgd.zero_grad(set_to_none=True)
        with torch.autocast("cpu", torch.bfloat16, enabled=bfloat16):
            loss = criterion(net(x), y)
        loss.backward()
        sgd.step()

    return step if train else forward


def warm_up(step: Step) -> None:
    """The first step compiles, and the heap still grows in the second."""
    step()
    measure(step, 0.2)


def measure(step: Step, seconds: float) -> list[float]:
    """Takes steps for that time, and one at least. Returns the seconds of each."""
    ends = [time.perf_counter()]
    while len(ends) == 1 or ends[-1] - ends[0] < seconds:
        step()
        ends.append(time.perf_counter())
    return [end - begin for begin, end in zip(ends, ends[1:])]
