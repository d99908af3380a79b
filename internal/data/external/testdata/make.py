"""Writes the images of this folder. It needs Pillow, pillow-heif, imagecodecs and libjxl's cjxl.

All show the same picture when upright: 48×32 pixels in four quarters. A name says how a file differs.
"""

import struct
import subprocess
import tempfile
from pathlib import Path

import imagecodecs
import numpy as np
import pillow_heif
from PIL import Image, ImageCms

pillow_heif.register_heif_opener()
ORIENTATION = 274
quarters = np.array([[[200, 40, 40], [40, 180, 40]], [[40, 60, 200], [230, 230, 230]]], "u1")
rgb = quarters.repeat(16, 0).repeat(24, 1)
upright = Image.fromarray(rgb)
grey = Image.fromarray(rgb[..., 1])
alpha = upright.convert("RGBA")
alpha.paste((230, 230, 230, 0), (24, 16, 48, 32))
deep = rgb[..., 1].astype("u2") * 16 + 5
T = Image.Transpose
STORED = {3: T.ROTATE_180, 5: T.TRANSPOSE, 6: T.ROTATE_90}


def exif(tag: int, value: int) -> bytes:
    tags = Image.Exif()
    tags[tag] = value
    return bytes(tags.tobytes())


def smuggle(image: Image.Image, name: str, orientation: int, turn: bool) -> None:
    """Saves an image with an orientation in Exif, which the encoders would move or reset."""
    tags = Image.Exif()
    tags[ORIENTATION + 1] = orientation
    if turn:
        tags[ORIENTATION] = orientation
    image.save(name, exif=tags.tobytes(), quality=90)
    file = Path(name).read_bytes()
    assert (b"irot" in file or b"imir" in file) == turn
    kind = b"\x00\x03\x00\x00\x00\x01"
    assert struct.pack(">H", ORIENTATION + 1) + kind in file
    Path(name).write_bytes(
        file.replace(struct.pack(">H", ORIENTATION + 1) + kind, struct.pack(">H", ORIENTATION) + kind)
    )


def cjxl(image: Image.Image, ending: str, name: str, *flags: str, **options: object) -> None:
    with tempfile.TemporaryDirectory() as folder:
        image.save(f"{folder}/in.{ending}", **options)
        subprocess.run(["cjxl", f"{folder}/in.{ending}", name, *flags], check=True, capture_output=True)


profile = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
for ending in "heic", "avif":
    upright.save(f"plain.{ending}", quality=90)
    alpha.save(f"alpha.{ending}", quality=90)
    grey.save(f"grey.{ending}", quality=90)
    smuggle(upright, f"exif-only.{ending}", 6, turn=False)
    for orientation in 3, 5, 6:
        smuggle(upright.transpose(STORED[orientation]), f"turned{orientation}.{ending}", orientation, turn=True)
upright.save("profile.avif", quality=90, icc_profile=profile[:12] + b"link" + profile[16:])  # libpng rejects it
upright.save("frames.avif", quality=90, save_all=True, append_images=[upright.rotate(180)])
upright.rotate(180).save("pages.heic", quality=90, save_all=True, append_images=[upright], primary_index=1)
upright.save("thumbnail.heic", quality=90, thumbnails=[24])
Path("ten.avif").write_bytes(imagecodecs.avif_encode(rgb.astype("u2") * 4, level=90, bitspersample=10))
pillow_heif.from_bytes("RGB;16", (48, 32), (rgb.astype("<u2") * 257).tobytes()).save("ten.heic", quality=90)

for name, image in {"plain.jp2": upright, "plain.j2k": upright, "alpha.jp2": alpha, "grey.jp2": grey}.items():
    image.save(name)
Path("grey12.jp2").write_bytes(imagecodecs.jpeg2k_encode(deep, bitspersample=12, codecformat="jp2"))
Path("grey16.jp2").write_bytes(imagecodecs.jpeg2k_encode(deep, codecformat="jp2"))

for name, image in {"plain.jxl": upright, "alpha.jxl": alpha, "grey.jxl": grey}.items():
    cjxl(image, "png", name, "-d", "0")
for orientation in 3, 5, 6:
    stored = upright.transpose(STORED[orientation])
    cjxl(stored, "jpg", f"turned{orientation}.jxl", exif=exif(ORIENTATION, orientation), quality=95, subsampling=0)
cjxl(upright, "gif", "frames.jxl", "-d", "0", duration=100, save_all=True, append_images=[upright.rotate(180)])
Path("grey12.jxl").write_bytes(imagecodecs.jpegxl_encode(deep, bitspersample=12, lossless=True))
Path("grey16.jxl").write_bytes(imagecodecs.jpegxl_encode(deep, lossless=True))
