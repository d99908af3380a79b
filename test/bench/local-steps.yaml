# A network for quick comparisons of settings of local steps on CIFAR-10. See docs/reference/studies.md.
name: local-steps
model:
  init: he
  layers:
    - {type: conv, out: 16, kernel: 4, stride: 4, bias: false}
    - {type: batchnorm}
    - {type: relu}
    - {type: conv, out: 32, kernel: 3, stride: 2, padding: 1, bias: false}
    - {type: batchnorm}
    - {type: relu}
    - type: residual
      layers:
        - {type: conv, out: 32, kernel: 3, padding: 1, bias: false}
        - {type: batchnorm}
        - {type: relu}
        - {type: conv, out: 32, kernel: 3, padding: 1, bias: false}
        - {type: batchnorm}
    - {type: relu}
    - {type: gap}
    - {type: linear, out: 10}
data: {name: cifar10, dir: cifar10}
input: {normalize: dataset}
augment: {flip: true, crop: 2}
epochs: 6
batch: 256
micro_batches: 8
optimizer: {lr: 0.2, momentum: 0.9, nesterov: true, weight_decay: 0.0005}
schedule: {type: cosine, warmup_epochs: 1}
