# ResNet-20 on CIFAR-10 (He et al., "Deep residual learning for image recognition",
# 2016, section 4.2), with a short schedule. Its eight micro-batches suit up to eight
# workers. On slow links, add --set local_steps=16 and more epochs:
# docs/guides/speed-up.md.
name: resnet20
model: resnet20
data: cifar10
input:
  normalize: dataset
augment:
  flip: true
  crop: 4
epochs: 15
batch: 256
micro_batches: 8
optimizer:
  lr: 0.2
  momentum: 0.9
  nesterov: true
  weight_decay: 0.0005
  clip_norm: 0
schedule: {type: cosine, warmup_epochs: 1}
