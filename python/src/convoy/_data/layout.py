"""Finds the image and the label in what a Dataset returns."""

import functools
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from .. import _images
from .._errors import unsupported
from .._notices import caution
from . import watch
from .labels import plain
from .source import Item


class Layout:
    """The fields of a Dataset's items. Besides the image and the label, they may have names, indices and the like."""

    def __init__(self, some_items: Callable[[], Iterable[tuple[Any, int]]]) -> None:
        """`some_items` reads a few items, each with its position. It is called only if the fields are ambiguous."""
        self._some_items = some_items

    def unpack(self, item: Any, position: int) -> Item:
        match item:
            case (tuple() | Mapping() as inputs, _) if len(inputs) > 1:
                raise _second_input(position, f"{len(inputs)} inputs and a label")
            case (image, label):
                return Item(image, label)
            case {"image": image, "label": label}:
                _warn_of_unused([k for k, v in item.items() if k not in ("image", "label") and _has_floats(v)])
                return Item(image, label)
            case (image,):
                return Item(image)
            case tuple() | list() | Mapping():
                return self._of_fields(_fields(item), position)
        return Item(item)

    def _of_fields(self, fields: dict[Any, Any], position: int) -> Item:
        images = ["image"] if "image" in fields else [key for key, value in fields.items() if _is_image(value)]
        keys = [key for key, value in fields.items() if key not in images and not _is_name(value)]
        if len(keys) > 1:
            keys = [key for key in keys if key not in self._index_keys] or keys[:1]
        if len(images) == 1 and len(keys) <= 1:
            return Item(fields[images[0]], fields[keys[0]] if keys else None)
        if images == ["image"]:
            return Item(fields["image"])
        if len(images) == 1 and not any(_has_floats(fields[key]) for key in keys):
            raise unsupported(
                "the Dataset's items",
                f"{' and '.join(f'item[{key!r}]' for key in keys):.80} could each be the label: return (image, label), "
                "or name the fields, as in {'image': image, 'label': label, 'camera': camera}",
            )
        raise _second_input(position, f"{len(fields)} fields")

    @functools.cached_property
    def _index_keys(self) -> set[Any]:
        """The fields that have each item's position. One item cannot tell, because its label may equal that."""
        with watch.Trace():  # which keeps these reads out of the current item's trace
            items = [(_fields(item), position) for item, position in self._some_items()]
        return {key for key in items[0][0] if all(_is_number(fields.get(key), at) for fields, at in items)}


def _fields(item: Any) -> dict[Any, Any]:
    return dict(item if isinstance(item, Mapping) else enumerate(item))


def _is_number(value: Any, number: int) -> bool:
    return not _is_image(value) and bool(plain(value) == number)


def _is_name(value: Any) -> bool:
    return isinstance(value, str) or hasattr(value, "__fspath__")


def _has_floats(value: Any) -> bool:
    return isinstance(value, float) or "float" in str(getattr(value, "dtype", ""))


def _second_input(position: int, content: str) -> Exception:
    return unsupported(
        "the Dataset's items",
        f"example {position} has {content}, but Convoy takes no second input, second label or weight for an example: "
        "want (image, label)",
    )


def _warn_of_unused(keys: Sequence[Any]) -> None:
    if keys:
        caution(
            "unused_fields",
            f"the network learns item['label'] from the image, and {', '.join(f'item[{k!r}]' for k in keys):.80} "
            "is not used",
            "that matters only if your loop trains with it",
        )


def image_in(item: Any) -> Any:
    """Returns the first image in an item of any form, or None."""
    if not isinstance(item, tuple | list | Mapping):
        return item if _is_image(item) else None
    images = map(image_in, item.values() if isinstance(item, Mapping) else item)
    return next((image for image in images if image is not None), None)


def _is_image(value: Any) -> bool:
    return _images.is_pil(value) or getattr(value, "ndim", 0) > 1
