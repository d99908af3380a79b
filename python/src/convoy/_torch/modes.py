"""Finds the layers for which train() and eval() make a difference."""

import torch
from torch.nn.modules import batchnorm, dropout


def depends_on_mode(part: torch.nn.Module) -> bool:
    if isinstance(part, batchnorm._NormBase):
        return part.track_running_stats
    if isinstance(part, dropout._DropoutNd):
        return part.p > 0
    code = getattr(type(part).forward, "__code__", None)
    return code is not None and "training" in code.co_names


def in_eval_mode(module: torch.nn.Module) -> frozenset[str]:
    """Names those layers if they are in eval mode."""
    return frozenset(name for name, part in module.named_modules() if not part.training and depends_on_mode(part))
