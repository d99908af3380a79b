# LeNet of 1998 (sigmoid, average pooling) on MNIST. The folder holds the four
# IDX files, gzipped or not; it is read on the machine that submits.
model: {name: lenet, init: auto}
data: {name: mnist, dir: mnist}
epochs: 10
input: {normalize: auto}
optimizer: {lr: 0.9, momentum: 0, clip_norm: 0}
schedule: constant
