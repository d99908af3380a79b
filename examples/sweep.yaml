# Successive halving over 27 random settings. See docs/guides/run-a-sweep.md.
#   coordinator train --sweep examples/sweep.yaml
model: lenet-relu
data: digits
epochs: 27
schedule: cosine
sweep:
  method: halving
  trials: 27
  parameters:
    optimizer.lr: {min: 0.003, max: 0.3, log: true}
    optimizer.momentum: [0, 0.5, 0.9]
    batch: [64, 128, 256]
