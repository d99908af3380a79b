# A small network that runs on a GPU, unlike LeNet: see docs/guides/gpu.md. It gives
# the same digest with `--device gpu` as without.
name: gpu
model:
  layers:
    - {type: conv, out: 24, kernel: 6, stride: 4, padding: 1}
    - {type: relu}
    - {type: flatten}
    - {type: linear, out: 10}
data: digits
epochs: 1
epoch_examples: 2048
batch: 64
optimizer:
  lr: 0.03
  momentum: 0.9
