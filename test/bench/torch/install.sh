#!/bin/bash
# Installs the newest PyTorch from PyPI, and what the comparisons need besides, into a
# virtual environment: TORCH_VENV, or convoy-torch in the user's cache. ./python runs it.
set -euo pipefail

venv=${TORCH_VENV:-${XDG_CACHE_HOME:-$HOME/.cache}/convoy-torch}
[ -x "$venv/bin/pip" ] || "python$(<"$(dirname "$0")/../../../.python-version")" -m venv "$venv"
"$venv/bin/pip" install --quiet --upgrade torch torchvision timm transformers pillow onnx onnxscript onnxruntime openvino nncf 'opencv-python-headless<5' safetensors scipy scikit-learn h5py lmdb tfrecord pydicom tifffile imagecodecs openpyxl xlsxwriter
