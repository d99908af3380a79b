# Network in network as Lin, Chen and Yan, 2014, had it on CIFAR-10 (their
# published configuration: 5×5 and twice 1×1, 5×5 and twice 1×1, 3×3 and twice
# 1×1, the last with a channel for each class, and the mean of each), at a
# sixth of the width, and without dropout, so that PyTorch can repeat it
# (test/bench/README.md).
name: cifar-nin
model:
  layers:
    - {type: conv, out: 32, kernel: 5, padding: 2}
    - {type: relu}
    - {type: conv, out: 24, kernel: 1}
    - {type: relu}
    - {type: conv, out: 16, kernel: 1}
    - {type: relu}
    - {type: maxpool, kernel: 3, stride: 2, padding: 1}
    - {type: conv, out: 32, kernel: 5, padding: 2}
    - {type: relu}
    - {type: conv, out: 32, kernel: 1}
    - {type: relu}
    - {type: conv, out: 32, kernel: 1}
    - {type: relu}
    - {type: avgpool, kernel: 3, stride: 2, padding: 1}
    - {type: conv, out: 32, kernel: 3, padding: 1}
    - {type: relu}
    - {type: conv, out: 32, kernel: 1}
    - {type: relu}
    - {type: conv, out: 10, kernel: 1}
    - {type: gap}
data: {name: cifar10, dir: cifar10-images}
input: {normalize: dataset}
epochs: 3
batch: 128
optimizer: {lr: 0.04, momentum: 0.9, weight_decay: 5e-4}
schedule: {type: cosine, warmup_epochs: 1}
