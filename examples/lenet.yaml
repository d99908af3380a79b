# LeNet with ReLU and max pooling on the built-in data set: what `train` does.
# Only model and data must be given; the rest shows every key's default.
name: lenet-relu        # default: the model's name
model: lenet-relu
data: digits
epochs: 3
batch: 256              # examples of a step
micro_batches: 8        # slices of a batch that workers share; a power of two
seed: 1
optimizer:
  lr: 0.2
  momentum: 0
  nesterov: false
  weight_decay: 0
workers:
  min: 1                # workers to wait for before the first step
  max: 0                # 0 is any number
checkpoint:
  every: 0              # training steps; 0 is each epoch's end
  keep: 2
