#!/usr/bin/env python3
"""Fits a logistic regression to DINOv2's features of a folder with train/CLASS and test/CLASS or
val/CLASS, and prints JSON.

The features are the class token and the mean of the patches, from Transformers' model and image
processor. They are standardised, and C is 0.1. Nothing in it is random.
"""
import argparse
import json
import pathlib

from tuned import tune

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--data-dir", type=pathlib.Path, required=True)
parser.add_argument("--threads", type=int, default=1)
args = parser.parse_args()
tune(args.threads)

import numpy as np
import torch
from PIL import Image
from sklearn.linear_model import LogisticRegression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
from transformers import AutoImageProcessor, AutoModel

MODEL, BATCH = "facebook/dinov2-small", 8
processor, model = AutoImageProcessor.from_pretrained(MODEL), AutoModel.from_pretrained(MODEL).eval()


@torch.inference_mode()
def examples(folder: pathlib.Path) -> tuple[np.ndarray, list[str]]:
    files, features = sorted(folder.glob("*/*")), []
    for first in range(0, len(files), BATCH):
        images = [Image.open(f).convert("RGB") for f in files[first:first + BATCH]]
        tokens = model(**processor(images, return_tensors="pt")).last_hidden_state
        features.append(torch.cat([tokens[:, 0], tokens[:, 1:].mean(1)], 1))
    return torch.cat(features).numpy(), [f.parent.name for f in files]


test = args.data_dir / "test"
head = make_pipeline(StandardScaler(), LogisticRegression(C=0.1, max_iter=1000)).fit(*examples(args.data_dir / "train"))
print(json.dumps({"test_accuracy": head.score(*examples(test if test.is_dir() else args.data_dir / "val"))}))
