"""Turns the keywords of `train` and `submit`, with their Python objects, into the program's flags."""

import contextlib
import functools
import os
from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from . import _flags, _handover, _images, _module, _notices, _refusals
from ._data import samplers
from ._errors import Error, Unsupported
from ._model import Model
from ._script import losses, update
from ._script.readers import JobReader

if TYPE_CHECKING:
    from ._script.optimizers import Update


@contextlib.contextmanager
def as_flags(
    keywords: Mapping[str, Any], submit: bool = False, for_loop: "Callable[[Update], None] | None" = None
) -> Iterator[tuple[dict[str, Any], bytes | None]]:
    """Yields the flags, and the template of a module. The files that they name exist during the block.

    With `for_loop`, the job can change each parameter group's rate, and that function gets the translated optimizer.
    """
    epochs = _flags.typed(keywords, "epochs", "epochs") or ""
    with contextlib.ExitStack() as stack:
        with _notices.collecting() as notices, samplers.planning(int(epochs) if epochs.isdecimal() else None):
            try:
                flags, template = _translated(keywords, submit, stack, for_loop)
            except Unsupported as first:
                raise _refusals.with_others(first, keywords) from first.__cause__
        yield flags | {"notices": _notices.write(notices, stack.enter_context(_images.scratch()))}, template


def _translated(
    keywords: Mapping[str, Any], submit: bool, stack: contextlib.ExitStack, for_loop: "Callable[[Update], None] | None"
) -> tuple[dict[str, Any], bytes | None]:
    flags, loss = _flags.with_published_model(keywords), keywords.get("loss")
    flags, own_update = update.take(flags)
    frozen = own_update.frozen() if own_update else None
    flags, guess = losses.before_data(flags, _module.widths(flags.get("model")))
    earlier = Model(flags["resume"])._targets if flags.get("resume") else None
    start = functools.partial(_targets_of_weights, flags)
    reader = JobReader(flags, own_update.set_steps if own_update else None, guess.ignored_label if guess else None)
    flags = {name: value for name, value in flags.items() if name != "draws"}  # which only the reader takes
    flags = stack.enter_context(_handover.on_disk(flags, keep=not submit, model=earlier, weights=start, reader=reader))
    flags = reader.complete(flags, stack.enter_context(_images.scratch()))
    converted = _module.as_weights(flags, submit, reader.ready, frozen, loss, reader.real)
    flags, template, match = stack.enter_context(converted)
    if guess:
        flags = losses.with_match(flags, match or losses.confirmed(loss, guess, reader.real))
    if own_update and template:
        flags = own_update.with_keys(flags, template, submit, separate_groups=for_loop is not None)
        if for_loop:
            for_loop(own_update)
    return flags, template


def _targets_of_weights(flags: Mapping[str, Any]) -> list[str]:
    """Published weights are classifiers, so they are not downloaded for this question."""
    weights = flags.get("weights")
    if isinstance(weights, Model):
        return weights._targets()
    if isinstance(weights, str | os.PathLike) and (os.path.exists(weights) or "/" not in os.fspath(weights)):
        with contextlib.suppress(Error):  # training says what is wrong with them
            return Model(weights, {name: flags.get(name) for name in ("addr", "tls", "timeout")})._targets()
    return []
