# A narrow VGG on CIFAR-10 with the augmentation that is usual there. The folder
# is what `coordinator data import` wrote, or CIFAR's own files; every key of
# input and augment is described in docs/reference/preprocessing.md.
name: cifar
model: {name: vgg11/4, init: auto}
data: {name: cifar10, dir: cifar10}
input:
  normalize: dataset    # by each channel's mean and deviation
augment:
  flip: true            # left and right, half of the examples
  crop: 4               # up to 4 pixels each way, filled with black
epochs: 30
batch: 128
optimizer:
  lr: 0.01
  momentum: 0.9
  weight_decay: 0.0005
  clip_norm: 0
schedule: {type: cosine, warmup_epochs: 1}
