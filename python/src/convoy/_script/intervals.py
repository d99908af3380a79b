"""Tells from a scheduler's rates whether its script advances it by step or by epoch. A tick is one advance.

People shorten `epochs` for a trial, so a schedule that merely outlasts the job may still count epochs.
"""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from .curves import Values

# In epochs, hardly any warm-up, wait for the first decay, or whole schedule is longer.
_LONGEST_WARMUP, _LONGEST_WAIT, _LONGEST_SCHEDULE = 40, 250, 499
TICKS = 1000  # are enough to see all of these


class Outline(NamedTuple):
    """Some ticks of a schedule. Each is 0 if the schedule has no such event."""

    warmup: int  # ends the first rise
    decay: int  # is the first that lowers the rate by 1 %, or to half of its peak
    end: int  # ends the first gradual descent
    last_change: int


def outline(rates: Values, exhausted: bool) -> Outline:
    """`exhausted` says that the scheduler has no further rates."""
    change = np.diff(rates, prepend=rates[0])
    rising = _first(np.append(change[1:] <= 0, True))
    decay = _first((change <= -0.0099 * rates) & (change < 0) | (rates < np.maximum.accumulate(rates) / 2))
    falls = (change < 0) & (rates - change > 0)
    end = _first(falls[:-1] & np.roll(falls, 1)[:-1] & ~falls[1:])
    if end and change[end + 1] > (rates.max() - rates[end]) / 2:  # a restart replaces the lowest rate
        end += 1
    elif end and 0 < rates[end - 1] < 1e-30:  # an exponential decay has underflowed
        end = 0
    return Outline(rising, decay, end or (len(rates) - 1) * exhausted, int(np.flatnonzero(change).max(initial=0)))


def _first(conditions: NDArray[np.bool_]) -> int:
    return int(conditions.argmax()) if len(conditions) else 0


def ends_with(shape: Outline, ticks: int) -> bool:
    return shape.end > 0 and ticks - 1 <= shape.end <= ticks


def is_doubtful(shape: Outline, epochs: int, steps: int) -> bool:
    """Reports whether a schedule that seems to count epochs could as well count steps.

    By epochs, the job would end before the schedule's main event, which it would reach by steps.
    """
    event = max(shape.warmup, shape.end or shape.decay or shape.last_change)
    return epochs < event <= epochs * steps


def by_step(shape: Outline, epochs: int, steps: int) -> bool:
    """The first rule that applies decides."""
    constant = not shape.last_change and epochs * steps <= TICKS
    if constant or ends_with(shape, epochs):
        return False
    without_last_batch = steps > 20 and ends_with(shape, epochs * (steps - 1))
    if ends_with(shape, epochs * steps) or without_last_batch or shape.warmup > max(_LONGEST_WARMUP, epochs):
        return True
    # A multiple of len(loader) is no coincidence, unless people would also choose that number.
    if steps > 12 and any(tick > epochs and tick % steps == 0 and tick % 5 for tick in (shape.warmup, shape.end)):
        return True
    if shape.end:
        return shape.end >= max(_LONGEST_SCHEDULE, epochs + 2)
    return (shape.decay or shape.last_change or TICKS) > max(_LONGEST_WAIT, epochs)
