# A network written as a list of layers, instead of the name of one that
# `coordinator model list` shows. `coordinator help job-file` lists all types.
name: network
model:
  layers:
    - {type: conv, out: 16, kernel: 3, padding: 1}
    - {type: relu}
    - {type: maxpool, kernel: 2}
    - {type: inception, 1x1: 8, 3x3_reduce: 8, 3x3: 16, 5x5_reduce: 4, 5x5: 8, pool_proj: 8}
    - {type: maxpool, kernel: 2}
    - {type: conv, out: 32, kernel: 3, padding: 1, groups: 2}
    - {type: relu}
    - {type: gap}
    - {type: dropout, rate: 0.2}
    - {type: linear, out: 10}
data: digits
epochs: 1
batch: 256
optimizer:
  lr: 0.1
  momentum: 0.9
