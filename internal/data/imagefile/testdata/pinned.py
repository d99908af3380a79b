"""Writes the files in pinned/, whose decoded pixels pinned_test.go holds fixed."""

from pathlib import Path

import numpy as np
from PIL import Image

folder = Path(__file__).parent / "pinned"
folder.mkdir(exist_ok=True)
photo = Image.fromarray(np.random.default_rng(1).integers(0, 256, (19, 21, 3), dtype=np.uint8))
for name, subsampling in ("444", 0), ("422", 1), ("420", 2):
    photo.save(folder / f"{name}.jpg", subsampling=subsampling, optimize=True)
photo.save(folder / "progressive.jpg", progressive=True)
photo.save(folder / "rgb.jpg", keep_rgb=True, optimize=True)
photo.convert("L").save(folder / "grey.jpg", optimize=True)
photo.convert("CMYK").save(folder / "cmyk.jpg", optimize=True)
photo.convert("YCbCr").save(folder / "jpeg.tif", compression="jpeg")
photo.quantize(16).save(folder / "palette.gif")
photo.quantize(16).save(folder / "palette.png", transparency=bytes(range(0, 256, 16)))
photo.save(folder / "lossy.webp")
