"""Writes the golden cases of attention, the position embedding, token pooling and a small whole DINOv2, the network of
SmallDINOv2 in internal/zoo/export_test.go: what Transformers computes in float64. Tokens are stored as maps of one row.

  ./python golden_tokens.py ../../.."""
import json
import pathlib
import sys
from collections.abc import Callable, Iterator

import torch
from safetensors.torch import save_file
from torch import Tensor, nn
from transformers import Dinov2Config, Dinov2ForImageClassification
from transformers.models.dinov2.modeling_dinov2 import Dinov2Attention, Dinov2Embeddings

from golden_convnext import SGD, randomised, trained

EXAMPLES, SIDE = 3, 5  # the positions are stored for SIDE×SIDE patches

Case = dict[str, Tensor]


def published(name: str) -> str:
    """Returns the name that a tensor of Transformers' modules has in the published files."""
    for now, then in {"q_proj": "attention.query", "k_proj": "attention.key", "v_proj": "attention.value", "o_proj": "output.dense", "dinov2.": ""}.items():
        name = name.replace(now, then)
    return name


def case(shape: tuple[int, int, int], layer: Callable[[Tensor], Tensor], parameters: dict[str, Tensor]) -> Case:
    """layer takes and returns tokens as [examples][tokens][channels]."""
    x = (2 * torch.randn(EXAMPLES, *shape)).double().requires_grad_()
    y = layer(x.flatten(2).mT).mT.unsqueeze(2)
    gy = torch.randn(y.shape).double()
    y.backward(gy)
    tensors = {"x": x, "gy": gy, "y": y, "gx": x.grad}
    for name, p in parameters.items():
        tensors |= {f"param.{name}": p, f"grad.{name}": p.grad}
    return {name: t.detach().float().contiguous() for name, t in tensors.items()}


def attention(channels: int, heads: int, tokens: int) -> Case:
    config = Dinov2Config(hidden_size=channels, num_attention_heads=heads, attn_implementation="sdpa")
    layer = randomised(Dinov2Attention(config)).double()
    return case((channels, 1, tokens), lambda x: layer(x)[0], {published(name): p for name, p in layer.named_parameters()})


def positions(height: int, width: int) -> Case:
    """Transformers interpolates in float32."""
    layer = Dinov2Embeddings(Dinov2Config(hidden_size=6, image_size=SIDE, patch_size=1)).double()
    nn.init.uniform_(layer.cls_token, -1, 1)

    def embed(x: Tensor) -> Tensor:
        x = torch.cat([layer.cls_token.expand(EXAMPLES, -1, -1), x], 1)
        return x + layer.interpolate_pos_encoding(x, height, width)

    return case((6, height, width), embed, {"cls_token": layer.cls_token, "position_embeddings": layer.position_embeddings})


def layers() -> Iterator[tuple[str, Case]]:
    yield "attention_odd", attention(15, 3, 7)
    yield "attention_long", attention(16, 2, 65)
    for name, size in {"same": (SIDE, SIDE), "up": (8, 8), "down": (3, 3), "oblong": (2, 7)}.items():
        yield f"position_embedding_{name}", positions(*size)
    yield "token_pool", case((19, 1, 6), lambda x: torch.cat([x[:, :1], x[:, 1:].mean(1, True)], 2), {})


def network() -> Case:
    config = Dinov2Config(hidden_size=12, num_hidden_layers=2, num_attention_heads=2, image_size=14 * SIDE, num_channels=1,
                          num_labels=4, use_mask_token=False)
    net = randomised(Dinov2ForImageClassification(config)).double()
    tensors = trained(net, lambda x: net(x).logits, torch.randn(4, 1, 28, 42).double())
    return {published(name): t for name, t in tensors.items()}


if __name__ == "__main__":
    torch.manual_seed(1)
    root = pathlib.Path(sys.argv[1])
    for name, tensors in layers():
        save_file(tensors, root / f"nn/testdata/{name}.safetensors", {"meta": json.dumps({"op": name, "torch": torch.__version__})})
    meta = {"op": "model", "sgd": SGD, "torch": torch.__version__}
    save_file(network(), root / "internal/zoo/testdata/model_dinov2.safetensors", {"meta": json.dumps(meta)})
