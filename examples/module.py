"""Trains a PyTorch module on the built-in digits, and gives it the trained weights. See docs/guides/pytorch.md."""

from torch import nn

import convoy

net = nn.Sequential(nn.Conv2d(1, 8, 5, stride=2), nn.BatchNorm2d(8), nn.ReLU(), nn.Flatten(), nn.LazyLinear(10))
run = convoy.train(model=net, epochs=1)
print(net.load_state_dict(run.state_dict()))
