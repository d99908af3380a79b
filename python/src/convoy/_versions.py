"""The oldest versions of other libraries that work. `make oldest` installs and tests them."""

import re
import sys

from ._errors import bad_input

PYTORCH = "2.9"
ONNX_RUNTIME = "1.24"


def check_torch() -> None:
    """Refuses a PyTorch that is too old, if the user has imported one."""
    version = getattr(sys.modules.get("torch"), "__version__", PYTORCH)
    if _numbers(version) < _numbers(PYTORCH):
        raise bad_input(
            f"a module needs PyTorch {PYTORCH} or later, and this is {version}: "
            "run `pip install --upgrade torch torchvision`"
        )


def _numbers(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)[:2]]
