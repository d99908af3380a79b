# A plain network without any settings, for the table of optimizers in results/effort.md.
model:
  layers:
    - {type: conv, out: 32, kernel: 3, padding: 1, bias: false}
    - {type: maxpool, kernel: 2}
    - {type: batchnorm}
    - {type: relu}
    - {type: conv, out: 32, kernel: 3, padding: 1, bias: false}
    - {type: batchnorm}
    - {type: relu}
    - {type: conv, out: 64, kernel: 3, padding: 1, bias: false}
    - {type: maxpool, kernel: 2}
    - {type: batchnorm}
    - {type: relu}
    - {type: conv, out: 64, kernel: 3, padding: 1, bias: false}
    - {type: batchnorm}
    - {type: relu}
    - {type: conv, out: 128, kernel: 3, padding: 1, bias: false}
    - {type: maxpool, kernel: 2}
    - {type: batchnorm}
    - {type: relu}
    - {type: conv, out: 128, kernel: 3, padding: 1, bias: false}
    - {type: batchnorm}
    - {type: relu}
    - {type: gap}
    - {type: linear, out: 10}
data: cifar10
