# The first three blocks of VGG-11 (Simonyan and Zisserman, 2014, table 1, column A)
# at a quarter of their width, on CIFAR-10's 32×32: 3×3 convolutions of 16, 32 and
# twice 64 channels, each block halved by a maximum, and one hidden layer in place of
# two of 4096. Nothing is random but order and first parameters, so that PyTorch
# can repeat it (test/bench/README.md). The folder holds train/CLASS/FILE and
# test/CLASS/FILE.
name: cifar-vgg
model:
  layers:
    - {type: conv, out: 16, kernel: 3, padding: 1}
    - {type: relu}
    - {type: maxpool, kernel: 2}
    - {type: conv, out: 32, kernel: 3, padding: 1}
    - {type: relu}
    - {type: maxpool, kernel: 2}
    - {type: conv, out: 64, kernel: 3, padding: 1}
    - {type: relu}
    - {type: conv, out: 64, kernel: 3, padding: 1}
    - {type: relu}
    - {type: maxpool, kernel: 2}
    - {type: flatten}
    - {type: linear, out: 128}
    - {type: relu}
    - {type: linear, out: 10}
data: {name: cifar10, dir: cifar10-images}
input: {normalize: dataset}
epochs: 3
batch: 128
optimizer: {lr: 0.02, momentum: 0.9, weight_decay: 5e-4}
schedule: {type: cosine, warmup_epochs: 1}
