"""Writes the small files of PyTorch and safetensors that the tests of package checkpoint read.

  interop_samples.py checkpoint/testdata/weights"""
import argparse
import collections
import pathlib
import sys

import numpy
import torch
from safetensors.torch import save_file

out = pathlib.Path(sys.argv[1])
out.mkdir(parents=True, exist_ok=True)
shared = torch.arange(12.0)
tensors = collections.OrderedDict({
    "view.transposed": shared[:6].view(2, 3).T,
    "view.sliced": shared[7::2],
    "view.expanded": shared[3:4].expand(2),
    "view.empty": shared[:0],
    "view.parameter": torch.nn.Parameter(torch.tensor([0.5])),
    "view.scalar": torch.tensor(7),
})
for name in "float16", "bfloat16", "float64", "int8", "int16", "int32", "int64":
    tensors["type." + name] = torch.tensor([-3, 96], dtype=getattr(torch, name))

layer = torch.nn.Linear(1, 1)
torch.nn.init.ones_(layer.weight), torch.nn.init.ones_(layer.bias)
adam = torch.optim.Adam(layer.parameters())
layer(torch.ones(1)).backward()
adam.step()
training = {"loss": torch.tensor(0.25), "best": numpy.float64(0.5), "args": argparse.Namespace(seed=2**70, tags={"a"}),
            "optimizer": adam.state_dict(), "state_dict": tensors}

save_file({name: t.detach().contiguous().clone() for name, t in tensors.items()}, out / "good.safetensors")
torch.save(tensors, out / "good.pt")
torch.save(training, out / "good-training.pt", pickle_protocol=4)
torch.save(training, out / "good-legacy.pt", _use_new_zipfile_serialization=False)
torch.save(layer, out / "module.pt")
torch.save({"student": layer.state_dict(), "teacher": layer.state_dict()}, out / "two.pt")
torch.save({"a.weight": torch.zeros(1).expand(2**14, 2**14)}, out / "greedy.pt")


class Keywords:
    """Pickled with NEWOBJ_EX."""

    def __getnewargs_ex__(self):
        return (), {"size": 1}


cycle = ([],)
cycle[0].append(cycle)
plain = {"odd.complex64": torch.ones(2, 3, dtype=torch.complex64), "odd.float8": torch.ones(2, 3).to(torch.float8_e4m3fnuz),
         "good.uint16": torch.tensor([3, 65535], dtype=torch.uint16)}
odd = {"odd.coo": torch.ones(2, 3).to_sparse(), "odd.csr": torch.ones(2, 3).to_sparse_csr(),
       "odd.quantised": torch.quantize_per_tensor(torch.ones(2, 3), 0.5, 0, torch.qint8), **plain}
training = {"config": Keywords(), "random": 2**3000, "cycle": cycle, "state_dict": odd}
save_file(plain, out / "odd.safetensors")
torch.save(training, out / "odd.pt", pickle_protocol=5)
torch.save(training, out / "odd-legacy.pt", _use_new_zipfile_serialization=False)
