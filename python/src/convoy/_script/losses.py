"""Takes a loss object or function as `loss=`. _torch/criterion.py finds out what it computes."""

from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from .. import _flags
from .._data import forms
from .._errors import bad_input
from .._notices import note

if TYPE_CHECKING:
    from .._torch.criterion import Match

# A loss for a network without a module must be the same for both of these numbers of outputs.
_SOME_OUTPUTS = (3, 4)


def before_data(keywords: Mapping[str, Any], widths: list[int]) -> dict[str, Any]:
    """Refuses an unknown loss, and says how the labels are read. A module gets its keys later, by `with_match`."""
    flags = dict(keywords)
    weights: Any = flags.get("class_weights")
    if isinstance(weights, list | tuple) or hasattr(weights, "tolist"):
        flags["class_weights"] = _flags.as_json(getattr(weights, "to_dict", lambda: weights)())
    if not callable(flags.get("loss")):
        return flags
    loss = flags.pop("loss")
    if callable(flags.get("model")):
        match = _for_any_end(loss, widths)
    else:
        match = _for_any_end(loss, []) if flags.get("resume") else _for_logits(loss)
        flags = with_match(flags, match)
    is_named = any(flags.get(keyword) is not None for keyword in ("targets", "target_column"))
    if match.criterion.is_regression and not is_named and forms.in_memory(flags.get("data")):
        flags["targets"] = True
    return flags


def with_match(flags: Mapping[str, Any], match: "Match") -> dict[str, Any]:
    """Adds the job keys of a loss."""
    found = match.criterion
    if flags.get("class_weights") is not None and (found.pos_weight or found.weight[1:]):
        note("replaced_loss_weights", "class_weights= replaces the weights of the loss")
        found = replace(found, weight=(), pos_weight=(), reduction=found.reduction.removeprefix("weighted-"))
    if match.unreduced:
        note(
            "unreduced_loss",
            "the loss has no reduction, so Convoy takes its mean",
            "if your loop sums it, give it reduction='sum'",
        )
    if match.shifted:
        note(
            "shifted_loss",
            f"the loss has the gradient of Convoy's {found.loss}, so it trains alike, but its values differ",
        )
    if found.reduction == "weighted-mean":
        note(
            "weighted_loss",
            "the loss's weights apply in training; the validation and test losses count all examples alike",
        )
    return _flags.with_settings(flags, found.settings())


def _for_any_end(loss: Any, widths: list[int]) -> "Match":
    from .._torch import criterion

    widths = [*criterion.weighted_outputs(loss), *widths[:1], *_SOME_OUTPUTS, *sorted(widths)[:3]]
    for outputs in dict.fromkeys(widths):
        for end in criterion.ENDS:
            if match := criterion.find(loss, outputs, end):
                return match
    raise criterion.unknown(loss, widths[0])


def _for_logits(loss: Any) -> "Match":
    from .._torch import criterion

    widths = criterion.weighted_outputs(loss) or _SOME_OUTPUTS
    first, *others = {criterion.translate(loss, outputs, "") for outputs in widths}
    if others:
        raise bad_input("the loss depends on the number of outputs, which only a module tells: give one as model=")
    return first
