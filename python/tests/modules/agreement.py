"""Compares `train`, `predict` and the ONNX export with PyTorch in float64. It shares no code with the import's check."""

import copy
import os
import tempfile

import onnxruntime
import torch
import torch.nn.functional as F
from torch import nn

import convoy

torch.set_num_threads(1)  # on a busy machine, its threads spend most of their time waiting for each other

CLASSES = 10
ONE_STEP = {
    "optimizer": "sgd",
    "clip_norm": 0,
    "pretrained": False,
    "epochs": 1,
    "batch": CLASSES,
    "micro_batches": 1,
    "threads": 1,
    "resize": 0,
    "mean": 0,
    "std": 1,
}
UNCHANGED_PIXELS = {"input.crop_pct": 1, "input.fit": "squash"}


def examples(shape, count=CLASSES):
    """Returns noise, with another brightness in each channel of each image."""
    noise = torch.randint(128, (count, *shape)) + torch.randint(128, (count, shape[0], 1, 1))
    return noise.byte(), torch.arange(count) % CLASSES


def distance(ours, theirs):
    return float((torch.as_tensor(ours) - theirs).norm() / theirs.norm().clamp(min=1e-12))


def flat(tensors):
    return torch.cat([torch.zeros(1), *(t.detach().double().flatten() for t in tensors if t.is_floating_point())])


def awaken(net, images):
    """Makes the lazy layers, turns dropout off, and replaces the zeros that would switch branches off."""
    with torch.no_grad():
        net.eval()(images / 255)
        for parameter in net.parameters():
            if parameter.squeeze().dim() <= 1:
                parameter += 0.2 * torch.rand_like(parameter)
    for part in net.modules():
        for rate in "p", "drop_prob", "drop_rate":
            if isinstance(getattr(part, rate, None), float):
                setattr(part, rate, 0.0)


def stepped(net, images, labels, lr, dtype):
    net = copy.deepcopy(net).to(dtype).train()
    for part in net.modules():
        if isinstance(part, nn.modules.batchnorm._BatchNorm):
            part.momentum = max(part.momentum, 0.1)  # as for any untrained module without an optimizer object
            part.train(part.weight.requires_grad)
    F.cross_entropy(net(images.to(dtype) / 255), labels).backward()
    torch.optim.SGD(net.parameters(), lr=lr).step()
    return net


def errors(net, shape, lr):
    """Returns the relative errors of one SGD step, of PyTorch's own in float32, and of the outputs."""
    images, labels = examples(shape)
    awaken(net, images)
    with tempfile.TemporaryDirectory() as folder:
        data = {"train": (images, labels), "test": examples(shape)}
        run = convoy.train(model=net, data=data, lr=lr, out=os.path.join(folder, "run"), **ONE_STEP)
        ours = copy.deepcopy(net)
        ours.load_state_dict(run.state_dict(), strict=True)
        start = convoy.open(convoy.convert(net, os.path.join(folder, "start"), input=shape, mean=0, std=1))
        graph = onnxruntime.InferenceSession(start.export(os.path.join(folder, "start.onnx")).file)
        (exported,) = graph.run(None, {"images": (images / 255).numpy()})
        with start:
            predicted = start.predict(images, set=UNCHANGED_PIXELS).__array__()

    exact, rounded = (stepped(net, images, labels, lr, dtype) for dtype in (torch.float64, torch.float32))
    before = flat(net.parameters())
    with torch.no_grad():
        logits = copy.deepcopy(net).double().eval()(images.double() / 255)
    return {
        "step": distance(flat(ours.parameters()) - before, flat(exact.parameters()) - before),
        "PyTorch's step": distance(flat(rounded.parameters()) - before, flat(exact.parameters()) - before),
        "statistics": distance(flat(ours.buffers()), flat(exact.buffers())),
        "predict": distance(predicted, logits.softmax(1)),
        "onnx": distance(torch.tensor(exported).log_softmax(1), logits.log_softmax(1)),
    }


def assert_agreement(net, shape, step=1e-3, lr=1):
    """`step` allows for the ReLUs that rounding flips in a deep network, in PyTorch's float32 too."""
    found = errors(net, shape, lr)
    print(", ".join(f"{name} {error:.1e}" for name, error in found.items()))
    assert found["step"] < step and max(found["statistics"], found["predict"], found["onnx"]) < 1e-4, found
