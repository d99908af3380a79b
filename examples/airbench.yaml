# The recipe of Keller Jordan, "94% on CIFAR-10 in 3.29 seconds on a single GPU", 2024:
#
#   coordinator train --job examples/airbench.yaml --data-dir FOLDER
#
# It differs from the paper in four points: 10 epochs instead of 9.9, statistics over
# micro-batches of 128, no bias in the whitening layer, and shifts that repeat the edge
# instead of mirroring it. On a copy of CIFAR-10 in JPEG files it reached 90.49 %, and the
# same recipe in PyTorch 90.39 % (one seed each; see docs/reference/studies.md).
name: airbench
model:
  init: identity
  layers:
    - {type: whiten, kernel: 2}
    - {type: gelu}
    - type: block
      layers:
        - {type: conv, out: 64, kernel: 3, padding: 1, bias: false}
        - {type: maxpool, kernel: 2}
        - {type: batchnorm, scale: false, momentum: 0.4, epsilon: 1e-12}
        - {type: gelu}
        - {type: conv, out: 64, kernel: 3, padding: 1, bias: false}
        - {type: batchnorm, scale: false, momentum: 0.4, epsilon: 1e-12}
        - {type: gelu}
    - type: block
      layers:
        - {type: conv, out: 256, kernel: 3, padding: 1, bias: false}
        - {type: maxpool, kernel: 2}
        - {type: batchnorm, scale: false, momentum: 0.4, epsilon: 1e-12}
        - {type: gelu}
        - {type: conv, out: 256, kernel: 3, padding: 1, bias: false}
        - {type: batchnorm, scale: false, momentum: 0.4, epsilon: 1e-12}
        - {type: gelu}
    - type: block
      layers:
        - {type: conv, out: 256, kernel: 3, padding: 1, bias: false}
        - {type: maxpool, kernel: 2}
        - {type: batchnorm, scale: false, momentum: 0.4, epsilon: 1e-12}
        - {type: gelu}
        - {type: conv, out: 256, kernel: 3, padding: 1, bias: false}
        - {type: batchnorm, scale: false, momentum: 0.4, epsilon: 1e-12}
        - {type: gelu}
    - {type: maxpool, kernel: 3}
    - {type: flatten}
    - {type: linear, out: 10, bias: false}
    - {type: multiply, factor: 0.11111111}
data: {name: cifar10, dir: cifar10}
input: {normalize: dataset}
augment: {flip: alternate, shift: 2}
epochs: 10
batch: 1024
label_smoothing: 0.2
optimizer:
  lr: 1.5
  momentum: 0.85
  nesterov: true
  weight_decay: 0.00133
  bias: {lr_factor: 64, weight_decay: 0.00002078}   # biases learn faster, but decay alike
schedule: {type: linear, warmup_steps: 112, warmup_from: 0.2, final_lr: 0.105}
average: {decay: 0.7738, every: 5, ramp: 3, lookahead: true}
evaluation: {flip: true, shift: 1, views: last}
