"""Takes a loss object or function as `loss=`. _torch/losses.py finds out what it computes."""

from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from .. import _flags
from .._data import forms
from .._errors import Unsupported, bad_input
from .._notices import caution, note
from .._real_data import RealData

if TYPE_CHECKING:
    from .._torch.losses import Match

# A loss for a network without a module must be the same for both of these numbers of outputs.
_SOME_OUTPUTS = (3, 4)


def before_data(keywords: Mapping[str, Any], widths: list[int]) -> tuple[dict[str, Any], "Match | None"]:
    """Refuses an unknown loss, and says how the labels are read. It also returns a first guess of the match.

    The labels must confirm that guess, so the job gets the keys later, by `with_match`.
    """
    flags = dict(keywords)
    weights: Any = flags.get("class_weights")
    if isinstance(weights, list | tuple) or hasattr(weights, "tolist"):
        flags["class_weights"] = _flags.as_json(getattr(weights, "to_dict", lambda: weights)())
    if not callable(flags.get("loss")):
        return flags, None
    loss = flags.pop("loss")
    has_any_end = callable(flags.get("model")) or flags.get("resume")
    match = _for_any_end(loss, widths) if has_any_end else _for_logits(loss)
    is_named = any(flags.get(keyword) is not None for keyword in ("targets", "target_column"))
    if match.criterion.is_regression and not is_named and forms.in_memory(flags.get("data")):
        flags["targets"] = True
    return flags, match


def formula(loss: Any, widths: list[int]) -> Any:
    """Returns a value that changes if a loss computes something else than before, whatever has caused that."""
    try:
        return _for_any_end(loss, widths).criterion if callable(loss) else loss
    except Unsupported:
        return None


def confirmed(loss: Any, guess: "Match", real: RealData) -> "Match":
    """Returns the match for the user's labels, if the network is not a module, which would tell its outputs."""
    from .._torch import losses

    outputs = real.outputs(guess.criterion.loss == "cross-entropy")
    if outputs is None:
        return guess
    return losses.translate(loss, next(iter(losses.weighted_outputs(loss)), outputs), guess.end, real)


def with_match(flags: Mapping[str, Any], match: "Match") -> dict[str, Any]:
    """Adds the job keys of a loss."""
    found = match.criterion
    if flags.get("class_weights") is not None and (found.pos_weight or found.weight[1:]):
        note("replaced_loss_weights", "class_weights= replaces the weights of the loss")
        found = replace(found, weight=(), pos_weight=(), reduction=found.reduction.removeprefix("weighted-"))
    if match.unreduced:
        raise bad_input(
            "the loss has no reduction, and the size of each step depends on the one in your loop: "
            "give loss=lambda outputs, labels: criterion(outputs, labels).mean(), or .sum()"
        )
    if match.rough:
        note(
            "rough_loss",
            f"the loss differs from Convoy's {found.loss} by up to 2 % for very confident answers, "
            "as it does if it adds an epsilon to a probability",
        )
    if match.exceptions:
        caution(
            "other_loss",
            f"Convoy trains with its {found.loss}, from which your loss differs for {' and for '.join(match.exceptions)}",
        )
    if match.has_state:
        caution(
            "stateful_loss",
            "the loss changes its own numbers or draws random ones with each call, but Convoy trains with the loss as it is now",
            "that matters only if its formula uses them",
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
    from .._torch import criterion, losses

    widths = [*losses.weighted_outputs(loss), *widths[:1], *_SOME_OUTPUTS, *sorted(widths)[:3]]
    for outputs in dict.fromkeys(widths):
        for end in criterion.ENDS:
            if match := losses.find(loss, outputs, end):
                return match
    raise losses.unknown(loss, widths[0])


def _for_logits(loss: Any) -> "Match":
    from .._torch import losses

    widths = losses.weighted_outputs(loss) or _SOME_OUTPUTS
    first, *others = (losses.translate(loss, outputs, "") for outputs in widths)
    if any(other != first for other in others):
        raise bad_input("the loss depends on the number of outputs, which only a module tells: give one as model=")
    return first
