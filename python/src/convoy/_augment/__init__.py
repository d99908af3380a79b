"""Translates random transforms into the job keys of `augment`.

`read` walks a transform, and asks the table of its library for steps of `augment.transforms`. `of_cutout` does
that for a user's own cutout, and `of_estimates` for other code in a job that cannot train on stored draws. `keys`
turns the steps into job keys. No library of transforms is imported here, since a script may have only one of them.
"""

from .keys import mixing, settings, without_border
from .read import depends_on_colours, is_random, origin, steps
from .step import Seen

__all__ = ["Seen", "depends_on_colours", "is_random", "mixing", "origin", "settings", "steps", "without_border"]
