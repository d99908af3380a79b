"""Writes the Parquet files of the tests into this folder. It needs datasets, pyarrow and Pillow.

Image i has 2×2 pixels of the value 10 + 20i. Even images show dogs, and odd ones cats.
"""

import io
from pathlib import Path

import datasets as ds
import pyarrow as pa
import pyarrow.parquet as pq
from PIL import Image

HERE = Path(__file__).parent
TRAIN = range(8)
NAMES = ["dog", "cat"]  # not in bytewise order


def png(i: int) -> bytes:
    out = io.BytesIO()
    Image.new("L", (2, 2), 10 + 20 * i).save(out, "PNG")
    return out.getvalue()


def hub(name: str, rows: range, **columns: tuple[object, list[object]]) -> None:
    """Writes the images behind other columns, each given as its feature and its cells."""
    columns["image"] = (ds.Image(), [{"bytes": png(i), "path": f"{i}.png"} for i in rows])
    features = ds.Features({k: c[0] for k, c in columns.items()})
    ds.Dataset.from_dict({k: c[1] for k, c in columns.items()}, features).to_parquet(HERE / f"{name}.parquet")


def plain(name: str, columns: dict[str, object], **options: object) -> None:
    pq.write_table(pa.table(columns), HERE / f"{name}.parquet", store_schema=False, **options)


pet = ds.ClassLabel(names=NAMES)
for name, rows in ("first", range(4)), ("second", range(4, 8)), ("test", range(8, 12)):
    hub(name, rows, label=(pet, [i % 2 for i in rows]))
hub("hidden", range(8, 12), label=(pet, [-1] * 4))
hub("two", TRAIN, fine_label=(pet, [i % 2 for i in TRAIN]), coarse_label=(ds.ClassLabel(names=["a", "b"]), [i // 4 for i in TRAIN]))
hub("several", range(5), labels=(ds.Sequence(ds.ClassLabel(names=["dog", "cat", "tench, Tinca"])), [[0, 1], [], None, [2], [1]]))

labels = [NAMES[i % 2] for i in TRAIN]
for codec in "none", "snappy", "gzip", "zstd", "brotli", "lz4":
    second = codec in ("zstd", "none")
    columns = {"jpg": [png(i) for i in TRAIN], "kind": labels, "embedding": [[0.5] * 300] * 8}
    plain(codec, columns, compression=codec, data_page_version="2.0" if second else "1.0",
          use_dictionary=codec != "gzip", row_group_size=5, write_statistics=False)
plain("paths", {"label": labels, "image": [{"bytes": None, "path": f"/home/ann/{i}.png"} for i in TRAIN]})
plain("nulls", {"note": [None, None, "a"]}, data_page_version="2.0", use_dictionary=False, write_statistics=False, max_rows_per_page=2)

# Numbers and UUIDs of a fixed size are stored as bytes, like the column raw.
fixed = {
    "name": ["a", "b", "c"],
    "raw": pa.array([b"ab", b"cd", None], pa.binary(2)),
    "mass": pa.array([1.5, -0.1, None]).cast(pa.float16()),
    "sizes": pa.array([[2048, 0.25], [], None]).cast(pa.list_(pa.float16())),
    "id": pa.array([b"\xff" * 16, None, None], pa.uuid()),
}
pq.write_table(pa.table(fixed), HERE / "fixed.parquet", store_schema=False)
