# GoogLeNet (Szegedy et al., 2015, table 1) for CIFAR-10's 32×32: a 3×3 convolution
# takes the place of the stem of stride 8 made for 224×224, and the inception
# blocks 3a, 4a, 4e and 5b follow at a quarter of their width, with the
# paper's pooling between them and the mean of each channel behind. Without
# dropout, so that PyTorch can repeat it (test/bench/README.md).
name: cifar-googlenet
model:
  layers:
    - {type: conv, out: 32, kernel: 3, padding: 1}
    - {type: relu}
    - {type: maxpool, kernel: 3, stride: 2, padding: 1}
    - {type: inception, 1x1: 16, 3x3_reduce: 24, 3x3: 32, 5x5_reduce: 4, 5x5: 8, pool_proj: 8}
    - {type: maxpool, kernel: 3, stride: 2, padding: 1}
    - {type: inception, 1x1: 48, 3x3_reduce: 24, 3x3: 52, 5x5_reduce: 4, 5x5: 12, pool_proj: 16}
    - {type: inception, 1x1: 64, 3x3_reduce: 40, 3x3: 80, 5x5_reduce: 8, 5x5: 32, pool_proj: 32}
    - {type: maxpool, kernel: 3, stride: 2, padding: 1}
    - {type: inception, 1x1: 96, 3x3_reduce: 48, 3x3: 96, 5x5_reduce: 12, 5x5: 32, pool_proj: 32}
    - {type: gap}
    - {type: linear, out: 10}
data: {name: cifar10, dir: cifar10-images}
input: {normalize: dataset}
epochs: 1
batch: 128
optimizer: {lr: 0.05, momentum: 0.9, weight_decay: 5e-4}
schedule: {type: cosine, warmup_steps: 100}
