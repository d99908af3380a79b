"""Writes torch.onnx's export of Transformers' DINOv2-small, with random weights and 1,000 classes, for infer.py.
The export of the default attention has further operators that look for NaN.

  export_dinov2.py FILE.onnx"""
import sys

import torch
from transformers import Dinov2Config, Dinov2ForImageClassification

config = Dinov2Config(hidden_size=384, num_attention_heads=6, image_size=518, num_labels=1000, attn_implementation="eager")
net = Dinov2ForImageClassification(config).eval()
with torch.no_grad():
    for p in net.parameters():  # the exporter would drop biases of 0 and scales of 1
        p += 0.01 * torch.randn_like(p)
torch.onnx.export(net, (torch.zeros(2, 3, 224, 224),), sys.argv[1], dynamic_shapes=({0: "batch"},), verbose=False)
