"""Builds the steps of `augment.transforms`, which work on bytes, from arguments in a script's own units."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

Step = dict[str, Any]

# The field of a step that lists its approximations. The program never sees it.
NOTES = "_notes"


class Seen(NamedTuple):
    """The input of a transform. `black` and `white` have each channel's values for the bytes 0 and 255."""

    shape: tuple[int, ...]  # channels, height and width of `sample`
    black: tuple[float, ...]
    white: tuple[float, ...]
    sample: Any
    may_estimate: bool = False  # whether a user's own transform may become a step with estimated parameters

    @property
    def spans(self) -> list[float]:
        return [white - black for black, white in zip(self.black, self.white, strict=True)]


Reader = Callable[[Any, Seen], Step]


class Refusal(Exception):
    """The cause and the remedy. The caller adds the transform's name."""


class Roughly(NamedTuple):
    """An argument that is approximated. `note` continues a sentence that begins with the transform's name."""

    value: Any
    note: str


def step(kind: str, p: float = 1, note: str = "", **arguments: Any) -> Step:
    """Leaves out the arguments that are None."""
    made: Step = {"type": kind, "p": _plain(p), NOTES: [note] if note else []}
    for name, value in arguments.items():
        if isinstance(value, Roughly):
            made[NOTES].append(value.note)
            value = value.value
        if value is not None:
            made[name] = _plain(value)
    return made


def _plain(value: Any) -> Any:
    if hasattr(value, "tolist"):
        value = value.tolist()
    if isinstance(value, list | tuple):
        return [_plain(item) for item in value]
    return float(f"{value:.6g}") if isinstance(value, float) else value


def listed(value: Any) -> list[Any]:
    value = _plain(value)
    return value if isinstance(value, list) else [value]


def require(transform: Any, **values: Any) -> None:
    """Refuses arguments that have other values than these."""
    for name, value in values.items():
        if (given := getattr(transform, name, value)) != value:
            raise Refusal(f"{name}={given!r} has no equivalent: use {name}={value!r}")


def colour(value: Any, seen: Seen) -> list[int] | Roughly:
    """Returns the bytes that are nearest to a fill value."""
    if isinstance(value, dict):  # torchvision's v2 has a fill for each type of input
        value = value.get(type(seen.sample), value.get("others"))
    values = listed(0 if value is None else value)
    if isinstance(value, str) or len(values) not in (1, len(seen.black)):
        raise Refusal(f"the fill {value!r} has no equivalent: give a number, or one for each channel")
    values *= len(seen.black) // len(values)
    wanted = [round(255 * (v - black) / span) for v, black, span in zip(values, seen.black, seen.spans, strict=True)]
    clipped = [min(max(v, 0), 255) for v in wanted]
    if clipped != wanted:
        return Roughly(per_channel(clipped), "fills with the nearest colour between black and white")
    return per_channel(wanted)


def per_channel(values: Sequence[Any]) -> list[Any]:
    return list(values[:1] if len(set(values)) == 1 else values)


def unit_noise(seen: Seen) -> Roughly:
    """Returns the deviation of standard normal noise, as a share of the range from black to white."""
    return Roughly(per_channel([1 / abs(span) for span in seen.spans]), CLIPS)


CLIPS = "clips its noise at black and white"


def full_scale(seen: Seen) -> int:
    """Returns the value that libraries take for white."""
    return 1 if "float" in str(getattr(seen.sample, "dtype", "")) else 255


def require_colours(seen: Seen) -> None:
    """Refuses a colour change of normalised values, which libraries clip as if they were not normalised."""
    errors = [*seen.black, *(white / full_scale(seen) - 1 for white in seen.white)]
    if max(map(abs, errors)) > 1e-3:
        raise Refusal("it changes the colours of normalised values: put it before the normalisation")


def resizing(name: str, antialias: bool = True) -> str | Roughly:
    """Returns the filter of a step that resizes."""
    used = "bicubic" if name in ("bicubic", "lanczos") else "bilinear"
    return used if used == name and antialias else Roughly(used, f"uses Pillow's antialiased {used} filter")


def warping(name: str) -> str | Roughly:
    """Returns the filter of a step that rotates or distorts."""
    return name if name in ("nearest", "bilinear") else Roughly("bilinear", "interpolates bilinearly")
