"""Finds out whether a module was trained, and on which input."""

import math
from collections.abc import Mapping
from typing import Any

import torch

from .. import _flags
from .translation import Translation


def is_pretrained(translation: Translation) -> bool:
    """Reports whether at least half of the layers have learned something."""
    kernels = [weight.tensor.flatten(1) for weight in translation.weights.values() if weight.tensor.dim() > 1]
    verdicts = [_is_correlated(kernel[:256, :256].double()) for kernel in kernels if min(kernel.shape) >= 6]
    return any(verdicts) and 2 * sum(verdicts) >= len(verdicts)


def _is_correlated(kernels: torch.Tensor) -> bool:
    """Initial weights are independent, so n·cos² between two vectors of n has a χ² distribution with the mean 1."""
    if len(kernels.unique()) < min(kernels.shape):  # zeros, or an identity
        return False
    vectors = torch.nn.functional.normalize(min(kernels, kernels.t(), key=len) - kernels.mean())
    count, length = vectors.shape
    pairs = count * (count - 1) / 2
    mean = float((vectors @ vectors.t()).triu(1).square().sum()) * length / pairs
    return mean > 1.05 + 5 * math.sqrt(2 / pairs)


def timm_config(module: torch.nn.Module) -> tuple[str, Mapping[str, Any]]:
    """Returns the path and the configuration of the first network of timm in a module, or empty ones."""
    for path, part in module.named_modules():
        if isinstance(config := getattr(part, "pretrained_cfg", None), Mapping):
            return path, config
    return "", {}


def fitting(module: torch.nn.Module) -> list[str]:
    """Returns the settings by which timm brings a photo to its network's size."""
    _, config = timm_config(module)
    if not config:
        return []
    fit = {"squash": "squash", "border": "pad"}.get(config.get("crop_mode", ""), "crop")
    return [
        f"input.fit={fit}",
        f"input.crop_pct={config.get('crop_pct') or 0.875}",
        f"input.filter={config.get('interpolation') or 'bicubic'}",
    ]


def completed(settings: list[str], module: torch.nn.Module, translation: Translation, pretrained: bool) -> list[str]:
    """Adds the defaults for the input that some settings leave open."""
    keys = {setting.partition("=")[0] for setting in settings}
    if pretrained and "input.resize" in keys and "input.fit" not in keys:  # published weights have seen crops
        settings = [*settings, "input.fit=crop"]
    return settings if "input.normalize" in keys else settings + _normalisation(module, translation, pretrained)


def _normalisation(module: torch.nn.Module, translation: Translation, pretrained: bool) -> list[str]:
    """Returns the settings for the normalisation that the module's library uses."""
    timm_path, config = timm_config(module)
    vision = [path for path, part in module.named_modules() if type(part).__module__.startswith("torchvision.")]
    before = translation.nodes[: translation.nodes.index(next(iter(translation.weighted.values())))]
    inside = [timm_path] if config else vision
    normalises_itself = any(node.type in ("offset", "multiply") and node.site.path not in inside for node in before)
    if normalises_itself or translation.shape.channels not in (1, 3):
        return ["input.normalize=unit"]
    if "mean" in config and "std" in config:
        return _flags.normalisation(config["mean"], config["std"])
    if vision and pretrained and not _saw_positive_inputs(translation):
        return ["input.normalize=imagenet"]
    return ["input.normalize=unit"]


def _saw_positive_inputs(translation: Translation) -> bool:
    """A kernel k turns inputs with the mean μ into outputs with the mean μ·Σk, which a normalisation has recorded."""
    if [node.type for node in translation.nodes[:2]] != ["conv", "batchnorm"] or "bias" in translation.nodes[0].weights:
        return False
    sums = translation.nodes[0].weights["weight"].tensor.sum((1, 2, 3))
    return bool(sums @ translation.nodes[1].weights["running_mean"].tensor > 0.2 * (sums @ sums))
