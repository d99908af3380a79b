"""Writes one small set in each format that convert.py reads, into folders of the working directory.

It has 24 training and 12 test images of 12 classes. The folder plain has it as arrays.
"""

import gzip
import io
import os
import pickle
from pathlib import Path
from typing import Any

import h5py
import lmdb
import numpy as np
import scipy.io
import torch
from PIL import Image
from tfrecord.writer import TFRecordWriter

random = np.random.default_rng(1)
sets = {s: (random.integers(0, 256, (n, 96, 96, 3), "u1"), np.arange(n) * 12 // n) for s, n in (("train", 24), ("test", 12))}


def at(name: str) -> str:
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    return name


def png(pixels: Any) -> bytes:
    file = io.BytesIO()
    Image.fromarray(pixels).save(file, "PNG")
    return file.getvalue()


np.savez(at("plain/set.npz"), **{f"{k}_{s}": v for s, pair in sets.items() for k, v in zip("xy", pair)})
with gzip.open(at("pickle/set.pkl.gz"), "wb") as packed:
    pickle.dump((sets["train"], sets["test"]), packed)
for s, (x, y) in sets.items():
    scipy.io.savemat(at(f"matlab/{s}.mat"), {"images": x.transpose(1, 2, 3, 0), "gnd": y[:, None] * 1.0, "year": 2011})
    scipy.io.savemat(at(f"svhn/{s}_32x32.mat"), {"X": x.transpose(1, 2, 3, 0), "y": (y[:, None] + 9) % 10 + 1})
    torch.save((torch.from_numpy(x).permute(0, 3, 1, 2), torch.from_numpy(y)), at(f"torch/{s}ing.pt"))
    x.transpose(0, 3, 2, 1).tofile(at(f"stl10/{s}_X.bin"))
    (y + 1).astype("u1").tofile(f"stl10/{s}_y.bin")
    with h5py.File(at("hdf5-groups/set.h5"), "a") as f:
        f[f"{s}/data"], f[f"{s}/target"] = x, [chr(97 + v) for v in y]
    for key, values in ("x", x), ("y", y.reshape(-1, 1, 1, 1)):
        with h5py.File(at(f"hdf5-files/split_{s}_{key}.h5"), "w") as f:
            f[key] = values
    with h5py.File(at(f"ambiguous/{s}.h5"), "w") as f:
        f["photos"], f["masks"], f["labels"] = x, x // 2, y
    for shard, part in enumerate(np.split(np.arange(len(y)), 2)):
        writer = TFRecordWriter(at(f"tfrecord/1.0.0/set-{s}.tfrecord-0000{shard}-of-00002"))
        for i in part:
            writer.write({"image": (png(x[i]), "byte"), "label": (y[i], "int"), "id": (b"x", "byte")})
        writer.close()
    with lmdb.open(at(f"lmdb-caffe/{s}_lmdb")) as db, db.begin(write=True) as caffe:
        for i in range(len(y)):
            planes = x[i].transpose(2, 0, 1)[::-1].tobytes()
            caffe.put(b"%08d" % i, b"\x08\x03\x10\x60\x18\x60\x22\x80\xd8\x01" + planes + bytes([0x28, y[i]]))
    with lmdb.open(at(f"lmdb-keys/{s}")) as db, db.begin(write=True) as keyed:
        for i in range(len(y)):
            keyed.put(b"image-%09d" % i, png(x[i]))
            keyed.put(b"label-%09d" % i, bytes([97 + y[i]]))
x.tofile("stl10/unlabeled_X.bin")
Path(at("cut/set-train.tfrecord")).write_bytes(Path("tfrecord/1.0.0/set-train.tfrecord-00000-of-00002").read_bytes()[:-100])
Path(at("program/set.pkl")).write_bytes(pickle.dumps(os.getcwd))
