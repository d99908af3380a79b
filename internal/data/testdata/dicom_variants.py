"""Fills the working directory with DICOM files, and with what pydicom reads in them.

written/ has files in each variant, and samples/ those that come with pydicom. NAME.want has the
values of NAME as float32, band by band. It is missing if pydicom cannot read one frame there.
"""

import io
import itertools
import pathlib
import shutil
import warnings
from typing import Any

import numpy as np
import pydicom
from PIL import Image
from pydicom import encaps, pixels, uid

warnings.simplefilter("ignore")
HEIGHT, WIDTH = 17, 22
random = np.random.default_rng(1)
SYNTAXES = {
    "implicit": uid.ImplicitVRLittleEndian,
    "explicit": uid.ExplicitVRLittleEndian,
    "big": uid.ExplicitVRBigEndian,
    "deflated": uid.DeflatedExplicitVRLittleEndian,
    "rle": uid.RLELossless,
}


def item(**elements: Any) -> Any:
    d = pydicom.Dataset()
    for name, value in elements.items():
        setattr(d, name, value)
    return d


def image(a: Any, colours: str, stored: int, **elements: Any) -> Any:
    d = item(SOPClassUID=uid.SecondaryCaptureImageStorage, SOPInstanceUID="1.2.3")
    d.set_pixel_data(a, colours, stored)
    d.ReferencedImageSequence = [item(Rows=1, PurposeOfReferenceCodeSequence=[item(CodeValue="1")])]
    d["ReferencedImageSequence"].is_undefined_length = True
    d.ReferencedImageSequence[0].is_undefined_length_sequence_item = True
    d.update(item(**elements))
    return d


def save(name: str, d: Any, syntax: str) -> None:
    if syntax == "rle":
        d.compress(uid.RLELossless, encoding_plugin="pydicom")
    elif syntax in SYNTAXES:
        d.file_meta.TransferSyntaxUID = SYNTAXES[syntax]
    if syntax == "big" and "PixelData" in d:
        d.PixelData = np.frombuffer(d.PixelData, f"u{d.BitsAllocated // 8}").byteswap().tobytes()
    pydicom.dcmwrite(f"written/{name}-{syntax}.dcm", d, enforce_file_format=True)


def noise(kind: str, stored: int, *bands: int) -> Any:
    low = -(1 << stored - 1) if kind[0] == "i" else 0
    return random.integers(low, low + (1 << stored), (HEIGHT, WIDTH, *bands)).astype(kind)


def write_grey(syntax: str) -> None:
    kinds = [("u1", 8), ("i1", 8), ("u2", 12), ("i2", 12), ("u2", 16), ("i2", 16), ("u4", 24), ("i4", 32)]
    for (kind, stored), colours, slope in itertools.product(kinds, ["MONOCHROME1", "MONOCHROME2"], [1, -0.37]):
        if kind[1] == "4" and syntax == "rle":  # pydicom does not write it
            continue
        a = noise(kind, stored)
        d = image(a.astype("u2") if kind[1] == "4" else a, colours, min(stored, 16))
        d.BitsAllocated, d.BitsStored, d.HighBit = 8 * a.itemsize, stored, stored - 1
        d.PixelRepresentation, d.PixelData = int(kind[0] == "i"), a.tobytes()
        if slope != 1:
            d.RescaleSlope, d.RescaleIntercept = slope, -1024.5
        save(f"{kind}-{stored}-{colours}-{slope}", d, syntax)
    a = noise("i2", 12)
    d = image(a, "MONOCHROME2", 12)
    d.add_new("PixelPaddingValue", "SS", -2000)
    d.add_new("PixelPaddingRangeLimit", "SS", -1500)
    save("padded", d, syntax)
    d = image(a, "MONOCHROME2", 12, ModalityLUTSequence=[item(ModalityLUTType="OD")])
    d.ModalityLUTSequence[0].add_new("LUTDescriptor", "SS", [3000, -1000, 16])
    d.ModalityLUTSequence[0].add_new("LUTData", "US", random.integers(0, 65536, 3000).tolist())
    save("table", d, syntax)
    for groups in ["SharedFunctionalGroupsSequence", "PerFrameFunctionalGroupsSequence"]:
        inner = [item(PixelValueTransformationSequence=[item(RescaleSlope=2.5, RescaleIntercept=-7)])]
        save(groups, image(a, "MONOCHROME2", 12, **{groups: inner}), syntax)
    if syntax != "rle":
        save("unused-bits", image(a, "MONOCHROME2", 12, PixelData=noise("u2", 16).tobytes()), syntax)


def write_colours(syntax: str) -> None:
    for colours, kind, planar in [
        ("RGB", "u1", 0),
        ("RGB", "u1", 1),
        ("RGB", "u2", 0),
        ("YBR_FULL", "u1", 0),
        ("YBR_FULL", "u1", 1),
    ]:
        stored = 8 * int(kind[1])
        save(
            f"{colours}-{kind}-{planar}",
            image(noise(kind, stored, 3), colours, stored, PlanarConfiguration=planar),
            syntax,
        )
    if syntax != "rle":
        halved = {"PhotometricInterpretation": "YBR_FULL_422", "PixelData": noise("u1", 8, 2).tobytes()}
        save("halved", image(noise("u1", 8, 3), "YBR_FULL", 8, **halved), syntax)
    for bits in [8, 16] if syntax != "big" else []:
        d = image(noise("u1", 8), "PALETTE COLOR", 8)
        for colour in ["Red", "Green", "Blue"]:
            d.add_new(f"{colour}PaletteColorLookupTableDescriptor", "US", [200, 20, bits])
            d.add_new(f"{colour}PaletteColorLookupTableData", "OW", random.bytes(25 * bits))
        save(f"palette-{bits}", d, syntax)


def write_others() -> None:
    for colours, bands, fragments in [
        ("MONOCHROME2", (), 1),
        ("MONOCHROME1", (), 3),
        ("YBR_FULL", (3,), 1),
        ("RGB", (3,), 2),
    ]:
        a, stream = noise("u1", 8, *bands), io.BytesIO()
        Image.fromarray(a).save(stream, "JPEG", subsampling=0, keep_rgb=colours == "RGB")
        d = image(a, colours, 8, PixelData=encaps.encapsulate([stream.getvalue()], fragments))
        d.file_meta.TransferSyntaxUID = uid.JPEGBaseline8Bit
        save(colours, d, "jpeg")
    for name, kind in [("FloatPixelData", "f4"), ("DoubleFloatPixelData", "f8")]:
        d = image(noise("u1", 8), "MONOCHROME2", 8, BitsAllocated=8 * int(kind[1]))
        del d.PixelData, d.BitsStored, d.HighBit, d.PixelRepresentation
        setattr(d, name, random.normal(size=HEIGHT * WIDTH).astype(kind).tobytes())
        save(name, d, "explicit")
    for implicit in [False, True]:
        d = image(noise("u2", 12), "MONOCHROME2", 12)
        del d.file_meta
        d.save_as(f"written/bare-{implicit}.dcm", implicit_vr=implicit, little_endian=True)


def expected(path: pathlib.Path) -> Any:
    d = pydicom.dcmread(path, force=True)
    if "TransferSyntaxUID" not in d.file_meta:
        d.file_meta.TransferSyntaxUID = SYNTAXES["implicit" if d.original_encoding[0] else "explicit"]
    a = d.pixel_array
    if a.shape[:2] != (d.Rows, d.Columns) or int(d.get("NumberOfFrames") or 1) > 1:
        raise ValueError("several frames")
    if d.PhotometricInterpretation == "PALETTE COLOR":
        a = pixels.apply_color_lut(a, d)[..., :3]
        a = a >> 8 if a.max() > 255 else a
    if a.ndim == 3:
        return a.transpose(2, 0, 1)
    pads = (
        [d.PixelPaddingValue, d.get("PixelPaddingRangeLimit", d.PixelPaddingValue)]
        if "PixelPaddingValue" in d
        else None
    )
    padded = pads is not None and (a >= min(pads)) & (a <= max(pads))
    if d.PhotometricInterpretation == "MONOCHROME1":
        a = -1 - a if d.PixelRepresentation else (1 << d.BitsStored) - 1 - a
    for groups in ["SharedFunctionalGroupsSequence", "PerFrameFunctionalGroupsSequence"]:
        for group in d.get(groups, []):
            d.update(group.get("PixelValueTransformationSequence", [{}])[0])
    wide = a if a.dtype.kind == "f" else a.astype("i8")
    return np.where(padded, np.nan, pixels.apply_modality_lut(wide, d))


def main() -> None:
    for folder in ["written", "samples"]:
        pathlib.Path(folder).mkdir()
    for syntax in SYNTAXES:
        write_grey(syntax)
        write_colours(syntax)
    write_others()
    for path in (pathlib.Path(pydicom.__file__).parent / "data" / "test_files").glob("*.dcm"):
        shutil.copy(path, "samples")
    for path in sorted(pathlib.Path().glob("*/*.dcm")):
        try:
            expected(path).astype("<f4").tofile(f"{path}.want")
        except Exception:
            if path.parent.name == "written":
                raise


main()
