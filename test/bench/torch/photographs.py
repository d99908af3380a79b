"""Reads a folder of photographs as Convoy reads it."""
import os

import numpy as np
from PIL import Image, JpegImagePlugin


def photograph(path, pillow_chroma):
    """The pixels of a file. Where a JPEG has half the samples of colour each way, Pillow smooths them and cannot be
    told not to; Go repeats them. At half the size libjpeg hands them out as they are: what is left are the two
    roundings of the cosine transform."""
    image = Image.open(path)
    if pillow_chroma or image.format != "JPEG" or image.mode != "RGB" or JpegImagePlugin.get_sampling(image) != 2:
        return np.asarray(image)
    width, height = image.size
    image.draft("YCbCr", image.size)
    luma = np.asarray(image)[..., 0].astype(np.int32) * 0x10101
    image = Image.open(path)
    image.draft("YCbCr", (width // 2, height // 2))
    colour = np.asarray(image)[..., 1:].astype(np.int32) - 128
    colour = colour.repeat(2, 0).repeat(2, 1)[:height, :width]
    cb, cr = colour[..., 0], colour[..., 1]
    rgb = luma + 91881 * cr, luma - 22554 * cb - 46802 * cr, luma + 116130 * cb  # image/color's YCbCrToRGB
    return np.stack([np.clip(v >> 16, 0, 255) for v in rgb], -1).astype(np.uint8)


def read(folder, classes, pillow_chroma=False):
    """All photographs of folder/CLASS, channels first, and their labels. Files are in bytewise order."""
    pixels, labels = [], []
    for label, name in enumerate(classes):
        for file in sorted(f for f in os.listdir(os.fsencode(os.path.join(folder, name))) if not f.startswith(b".")):
            v = photograph(os.path.join(folder, name, os.fsdecode(file)), pillow_chroma)
            pixels.append(v.reshape(v.shape[0], v.shape[1], -1).transpose(2, 0, 1))
            labels.append(label)
    return np.stack(pixels), np.array(labels)
