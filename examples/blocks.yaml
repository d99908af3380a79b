# A small network of nested blocks: a depthwise residual block, one that halves the
# maps, and a dense block. `coordinator help job-file` describes the layers.
name: blocks
model:
  init: he
  layers:
    - {type: conv, out: 16, kernel: 3, stride: 2, padding: 1, bias: false}
    - {type: batchnorm}
    - {type: relu}
    - type: residual
      layers:
        - {type: conv, out: 16, kernel: 3, padding: 1, groups: 16, bias: false}
        - {type: batchnorm}
    - {type: relu}
    - type: residual
      layers:
        - {type: conv, out: 32, kernel: 3, stride: 2, padding: 1, bias: false}
        - {type: batchnorm}
      shortcut: [{type: widen, out: 32, stride: 2}]
    - type: dense_block
      layers:
        - {type: block, layers: [{type: batchnorm}, {type: silu}, {type: conv, out: 16, kernel: 3, padding: 1}]}
        - {type: block, layers: [{type: batchnorm}, {type: silu}, {type: conv, out: 16, kernel: 3, padding: 1}]}
    - {type: relu}
    - {type: gap}
    - {type: linear, out: 10}
data: digits
epochs: 1
optimizer: {type: adamw, lr: 0.01}
schedule: cosine
