# LeNet with momentum, and a learning rate that warms up and falls along a cosine;
# docs/reference/training.md says what each key does.
model: lenet-relu
data: digits
epochs: 6
batch: 512
optimizer: {lr: 0.05, momentum: 0.9, nesterov: true, weight_decay: 5e-4, decay_biases: false, clip_norm: 2}
schedule: {type: cosine, final_lr: 0.0005, warmup_epochs: 1, scale_batch: 256} # lr is for 256: 0.1 here
