"""Writes the golden case of nn.StandardizedLinear: BatchNorm1d without scale and shift in eval mode, and then Linear, in
float64. The "gradients" of the statistics are the sums that Convoy's layer measures.

  ./python golden_standardized.py ../../.."""
import json
import sys

import torch
from safetensors.torch import save_file
from torch import nn

torch.manual_seed(1)
scaler, linear = nn.BatchNorm1d(19, affine=False).double().eval(), nn.Linear(19, 5).double()
scaler.running_mean.normal_()
scaler.running_var.uniform_(0.01, 4)
x, gy = (2 * torch.randn(3, 19)).double().requires_grad_(), torch.randn(3, 5).double()
y = linear(scaler(x))
y.backward(gy)
tensors = {name: t[:, :, None, None] for name, t in {"x": x, "gy": gy, "y": y, "gx": x.grad}.items()} | {
    "param.weight": linear.weight, "grad.weight": linear.weight.grad,
    "param.bias": linear.bias, "grad.bias": linear.bias.grad,
    "param.input_mean": scaler.running_mean, "grad.input_mean": x.sum(0),
    "param.input_var": scaler.running_var, "grad.input_var": (x - scaler.running_mean).square().sum(0),
}
meta = {"meta": json.dumps({"op": "standardized_linear", "torch": torch.__version__})}
save_file({name: t.detach().float().contiguous() for name, t in tensors.items()}, f"{sys.argv[1]}/nn/testdata/standardized_linear.safetensors", meta)
