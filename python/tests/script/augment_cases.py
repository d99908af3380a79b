"""Transforms whose translations the Go tests compare with the libraries' own pixels.

Run this file, with albumentations installed, to write GOLDEN again. For each case it has the steps, and each pixel's
mean and standard deviation over many draws. A random case also has the steps of a similar transform, which must fail.
"""

import base64
import gzip
import json
import random
from pathlib import Path

import numpy as np
import torch
from PIL import Image
from timm.data import auto_augment, random_erasing
from timm.data.transforms import RandomResizedCropAndInterpolation
from torchvision.transforms import AutoAugmentPolicy, InterpolationMode, v2

from convoy import _augment as augment

GOLDEN = Path(__file__).parents[3] / "internal/data/augment/testdata/transforms.json.gz"
DRAWS = 3000
BILINEAR, BICUBIC = InterpolationMode.BILINEAR, InterpolationMode.BICUBIC

_c, _y, _x = np.indices((3, 14, 20))
PIXELS = (30 + (_x * (9 - 3 * _c) + _y * (2 + 5 * _c) + 70 * _c + _x * _y % 5 * 9) % 200).astype(np.uint8)
ARRAY = augment.Seen(PIXELS.shape, (0,) * 3, (255,) * 3, PIXELS.transpose(1, 2, 0).copy())
PILLOW = ARRAY._replace(sample=Image.fromarray(ARRAY.sample))
GREY = augment.Seen(PIXELS[:1].shape, (0,), (255,), Image.fromarray(PIXELS[0]))


def tensor(black, white):
    low, high = torch.tensor([black, white])[..., None, None]
    return augment.Seen(PIXELS.shape, black, white, low + (high - low) * torch.from_numpy(PIXELS) / 255)


UNIT = tensor((0.0,) * 3, (1.0,) * 3)
NORMALISED = tensor((-2.0, -1.0, -3.0), (2.0, 4.0, 3.0))


def of_torchvision(T):
    """Yields an input, a transform and, if that is random, a wrong one."""
    for fixed in (
        T.Resize(9),
        T.Resize((17, 11), BICUBIC),
        T.CenterCrop((11, 15)),
        T.CenterCrop((17, 7)),
        T.Pad((1, 2), fill=(9, 99, 199)),
        *(T.Pad((1, 2, 3, 4), padding_mode=mode) for mode in ("edge", "reflect", "symmetric")),
        T.RandomResizedCrop(8, (1, 1), (0.5, 0.6)),
        T.RandomHorizontalFlip(1),
        T.RandomVerticalFlip(1),
        *(T.RandomRotation((angle, angle), expand=True) for angle in (90, 180, -90, 33)),
        T.RandomRotation((-20, -20), BILINEAR, center=(3, 5), fill=77),
        T.RandomAffine((25, 25), scale=(1.2, 1.2), shear=(10, 10, -17, -17), interpolation=BILINEAR),
        T.Grayscale(3),
        T.GaussianBlur((7, 3), 1.5),
        T.RandomAdjustSharpness(2, 1),
        T.RandomInvert(1),
        T.RandomPosterize(3, 1),
        T.RandomSolarize(100, 1),
        T.RandomAutocontrast(1),
        T.RandomEqualize(1),
    ):
        yield PILLOW, fixed, None
    for fixed in (T.ColorJitter(hue=(0.4, 0.4)), T.ColorJitter(hue=(-0.1, -0.1)), T.RandomSolarize(0.5, 1)):
        yield UNIT, fixed, None
    yield NORMALISED, T.Pad(1), None
    two = [T.RandomInvert(1), T.ColorJitter((0.5, 0.5))]
    for right, wrong in (
        (T.RandomCrop(9), T.RandomCrop(9, 1)),
        (T.RandomCrop(12, (1, 2, 3, 0)), T.RandomCrop(12, (1, 3, 2, 0))),
        (T.RandomCrop(17, pad_if_needed=True), T.RandomCrop(17, (0, 2))),
        (T.RandomResizedCrop(8), T.RandomResizedCrop(8, (0.3, 1))),
        (T.RandomResizedCrop(8, (0.2, 0.5), (1, 3)), T.RandomResizedCrop(8, (0.2, 0.5), (1 / 3, 1))),
        (T.RandomHorizontalFlip(0.3), T.RandomHorizontalFlip(0.4)),
        (T.RandomRotation(30), T.RandomRotation(25)),
        (T.RandomAffine(9, (0.2, 0.1), (0.7, 1), 9), T.RandomAffine(9, (0.1, 0.2), (0.7, 1), 9)),
        (T.RandomPerspective(0.6, 0.9), T.RandomPerspective(0.5, 0.9)),
        (T.GaussianBlur(5), T.GaussianBlur(3)),
        (T.RandAugment(), T.RandAugment(magnitude=12)),
        (T.RandAugment(1, 9, 11, BILINEAR, 128), T.RandAugment(2, 9, 11, BILINEAR, 128)),
        (T.TrivialAugmentWide(), T.RandAugment(1, 15)),
        (T.AutoAugment(), T.AutoAugment(AutoAugmentPolicy.CIFAR10)),
        (T.AutoAugment(AutoAugmentPolicy.CIFAR10), T.AutoAugment()),
        (T.AutoAugment(AutoAugmentPolicy.SVHN), T.AutoAugment()),
        (T.RandomApply(two, 0.3), T.RandomApply(two)),
        (T.RandomChoice(two, [0.25, 0.75]), T.RandomChoice(two)),
        (T.RandomOrder(two), T.Compose(two)),
    ):
        yield PILLOW, right, wrong
    yield GREY, T.ColorJitter(0.2, 0.5, 0.4, 0.1), T.ColorJitter(0.2, 0.3, 0.4, 0.1)
    yield UNIT, T.ColorJitter(0.2, 0.3, 0.4, 0.1), T.ColorJitter(0.2, 0.3, 0.4, 0.15)
    yield NORMALISED, T.RandomErasing(ratio=(1, 3)), T.RandomErasing(ratio=(1 / 3, 1))
    yield NORMALISED, T.RandomErasing(1, value="random"), T.RandomErasing(1)


def of_others():
    yield UNIT, v2.GaussianNoise(0.1, 0.2), v2.GaussianNoise(0.1, 0.18)
    crop = RandomResizedCropAndInterpolation
    yield PILLOW, crop(8, interpolation="random"), crop(8, (0.3, 1))
    erasing = (random_erasing.RandomErasing(p, mode="pixel", max_count=2, device="cpu") for p in (0.9, 0.6))
    yield NORMALISED, *erasing
    options = {"interpolation": Image.BILINEAR, "translate_pct": 0.4}
    for names in (("rand-m9-mstd0.5-inc1", "rand-m6-mstd0.5-inc1"), ("rand-m4-n3", "rand-m4-n3-inc1")):
        yield PILLOW, *(auto_augment.rand_augment_transform(name, dict(options)) for name in names)
    yield PILLOW, *(auto_augment.auto_augment_transform(name, options) for name in ("original", "v0"))


def of_albumentations(A):
    for fixed in (
        A.Transpose(p=1),
        A.ToGray(p=1),
        A.RandomGamma((150, 150), p=1),
        *(A.Rotate((40, 40), border_mode=mode, p=1) for mode in (1, 2, 4)),
        A.Affine({"x": (0.4, 0.4), "y": (1.2, 1.2)}, rotate=(20, 20), border_mode=4, p=1),
    ):
        yield ARRAY, fixed, None
    square, flips = A.CenterCrop(10, 10), [A.HorizontalFlip(p=0.1), A.VerticalFlip(p=0.3)]
    for right, wrong in (
        (A.Compose([square, A.RandomRotate90(p=1)]), A.Compose([square, A.D4()])),
        (A.Compose([square, A.D4()]), A.Compose([square, A.RandomRotate90(p=1)])),
        (A.OneOf(flips, p=0.8), A.Compose(flips, p=0.8)),
        (A.ShiftScaleRotate(0, 0.4, 20, border_mode=4), A.ShiftScaleRotate(0, 0.2, 20, border_mode=4)),
        (A.RandomBrightnessContrast(0.1, 0.3), A.RandomBrightnessContrast(0.3, 0.1)),
        (A.HueSaturationValue(20, 0, 0), A.HueSaturationValue(10, 0, 0)),
        # The crop drops the first pixel, to which the library adds no noise.
        (A.Compose([A.GaussNoise(), square]), A.Compose([A.GaussNoise((0.2, 0.3)), square])),
        (A.GaussianBlur(), A.GaussianBlur(3)),
        (A.CoarseDropout((1, 4), (2, 5), (3, 8)), A.CoarseDropout((1, 3), (2, 5), (3, 7))),
        (A.CoarseDropout((3, 3), p=1), A.CoarseDropout(p=1)),
    ):
        yield ARRAY, right, wrong


def translated(transform, seen):
    """Returns the list as YAML without quotes."""
    return json.dumps(augment.settings(augment.steps(transform, seen), None)["augment.transforms"]).replace('"', "")


def _draw(transform, seen):
    if torch.is_tensor(seen.sample):
        black, span = np.array([seen.black, seen.spans])[..., None, None]
        return np.clip((transform(seen.sample.clone()).numpy() - black) / span * 255, 0, 255)
    image = transform(image=seen.sample)["image"] if seen is ARRAY else transform(seen.sample)
    return np.atleast_3d(image).transpose(2, 0, 1)


def _encoded(values):
    return base64.b64encode(np.rint(values).astype(np.uint8).tobytes()).decode()


def _case(seen, transform, wrong):
    for seed in (random.seed, np.random.seed, torch.manual_seed, getattr(transform, "set_random_seed", int)):
        seed(1)
    draws = np.stack([_draw(transform, seen) for _ in range(DRAWS if wrong else 1)])
    return {
        "steps": translated(transform, seen),
        "wrong": translated(wrong, seen) if wrong else "",
        "draws": len(draws),
        "shape": draws.shape[1:],
        "mean": _encoded(draws.mean(0)),
        "deviation": _encoded(draws.std(0)),
    }


if __name__ == "__main__":
    import albumentations

    cases = [_case(*case) for case in (*of_torchvision(v2), *of_others(), *of_albumentations(albumentations))]
    GOLDEN.write_bytes(gzip.compress(json.dumps({"image": _encoded(PIXELS), "cases": cases}).encode(), mtime=0))
