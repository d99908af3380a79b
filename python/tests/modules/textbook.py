"""The classic networks in the styles of textbooks and tutorials: lazy layers, nested blocks and functional calls."""

import torch
import torch.nn.functional as F
from torch import nn


def conv(out, kernel, stride=1, padding=0):
    return nn.LazyConv2d(out, kernel, stride, padding), nn.ReLU()


def classifier(width):
    hidden = [layer for _ in range(2) for layer in (nn.LazyLinear(width), nn.ReLU(), nn.Dropout())]
    return nn.Flatten(), *hidden, nn.LazyLinear(10)


def lenet():
    return nn.Sequential(
        *(nn.LazyConv2d(6, 5, padding=2), nn.Sigmoid(), nn.AvgPool2d(2)),
        *(nn.LazyConv2d(16, 5), nn.Sigmoid(), nn.AvgPool2d(2), nn.Flatten()),
        *(nn.LazyLinear(120), nn.Sigmoid(), nn.LazyLinear(84), nn.Sigmoid(), nn.LazyLinear(10)),
    )


class Functional(nn.Module):
    def __init__(self):
        super().__init__()
        self.conv1, self.conv2 = nn.Conv2d(1, 10, 5), nn.Conv2d(10, 20, 5)
        self.drop = nn.Dropout2d(0.25)
        self.fc1, self.fc2 = nn.Linear(320, 50), nn.Linear(50, 10)

    def forward(self, x):
        x = F.max_pool2d(self.conv1(x).relu(), 2)
        x = F.relu(F.max_pool2d(self.drop(self.conv2(x)), (2, 2)))
        x = F.dropout(torch.relu(self.fc1(x.view(-1, 320))), self.drop.p, self.training)
        return F.log_softmax(self.fc2(x), dim=1)


def alexnet():
    return nn.Sequential(
        *(*conv(96, 11, 4, 1), nn.LocalResponseNorm(5, k=2), nn.MaxPool2d(3, 2)),
        *(*conv(256, 5, 1, 2), nn.LocalResponseNorm(5, k=2), nn.MaxPool2d(3, 2)),
        *(*conv(384, 3, 1, 1), *conv(384, 3, 1, 1), *conv(256, 3, 1, 1), nn.MaxPool2d(3, 2)),
        *classifier(4096),
    )


def vgg():
    def block(depth, out):
        return nn.Sequential(*(layer for _ in range(depth) for layer in conv(out, 3, 1, 1)), nn.MaxPool2d(2))

    return nn.Sequential(*map(block, (1, 1, 2, 2, 2), (64, 128, 256, 512, 512), strict=True), *classifier(4096))


def nin():
    def block(out, *window):
        return nn.Sequential(*conv(out, *window), *conv(out, 1), *conv(out, 1))

    pool = nn.MaxPool2d(3, 2)
    return nn.Sequential(
        *(block(96, 11, 4), pool, block(256, 5, 1, 2), pool, block(384, 3, 1, 1), pool, nn.Dropout()),
        *(block(10, 3, 1, 1), nn.AdaptiveAvgPool2d(1), nn.Flatten()),
    )


class Inception(nn.Module):
    def __init__(self, one, before_three, three, before_five, five, pooled):
        super().__init__()
        self.one = nn.Sequential(*conv(one, 1))
        self.three = nn.Sequential(*conv(before_three, 1), *conv(three, 3, 1, 1))
        self.five = nn.Sequential(*conv(before_five, 1), *conv(five, 5, 1, 2))
        self.pooled = nn.LazyConv2d(pooled, 1)

    def forward(self, x):
        return torch.cat((self.one(x), self.three(x), self.five(x), F.relu(self.pooled(F.max_pool2d(x, 3, 1, 1)))), 1)


def googlenet():
    pool = nn.MaxPool2d(3, 2, 1)
    return nn.Sequential(
        *(*conv(64, 7, 2, 3), pool, *conv(64, 1), *conv(192, 3, 1, 1), pool),
        *(Inception(64, 96, 128, 16, 32, 32), Inception(128, 128, 192, 32, 96, 64), pool),
        *(Inception(192, 96, 208, 16, 48, 64), Inception(160, 112, 224, 24, 64, 64)),
        *(Inception(128, 128, 256, 24, 64, 64), Inception(112, 144, 288, 32, 64, 64)),
        *(Inception(256, 160, 320, 32, 128, 128), pool),
        *(Inception(256, 160, 320, 32, 128, 128), Inception(384, 192, 384, 48, 128, 128)),
        *(nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.LazyLinear(10)),
    )


# With the side of grey images that they take.
SIDES = {lenet: 28, Functional: 28, alexnet: 67, vgg: 32, nin: 67, googlenet: 32}
