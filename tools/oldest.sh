#!/bin/bash
# Installs the oldest PyTorch and ONNX Runtime that the package names, in an environment that is
# kept. With them it runs the tests of modules and scripts, and the checks of exports. Arguments
# go to pytest, and leave those checks out. Called by `make oldest`.
set -euo pipefail
cd "$(dirname "$0")/.."

version() { sed -n "s/^$1 = \"\(.*\)\"$/\1/p" python/src/convoy/_versions.py; }
TORCH_VENV=$(tools/venv.sh oldest "torch==$(version PYTORCH).*" "onnxruntime==$(version ONNX_RUNTIME).*" \
	--requirement python/tests/requirements.txt onnx openvino 'opencv-python-headless<5' tifffile transformers)
export TORCH_VENV

CONVOY_BIN=$PWD/bin PYTHONPATH=$PWD/python/src \
	test/bench/torch/python -m pytest -p no:cacheprovider --quiet python/tests/modules python/tests/script "$@"
[ $# -eq 0 ] || exit 0
for check in interop interop_metadata interop_graph; do
	test/bench/torch/python "test/bench/torch/$check.py" --coordinator "$PWD/bin/coordinator"
done
