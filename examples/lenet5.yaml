# LeNet-5 as published in 1998, on MNIST: 28×28 images in a border of 2, from −0.1
# to 1.175, which is the model's own; its loss is the paper's (equation 9).
model: lenet5
data: {name: mnist, dir: mnist}
input: {normalize: auto}
epochs: 15
batch: 64
augment: {shift: 1}
optimizer:
  lr: 0.004
  momentum: 0.9
  clip_norm: 0
schedule: {type: cosine}
