"""Hands data from Python to the program.

`forms` and `datasets` read what the user has given, `labels` numbers the classes, `targets` checks the numbers
of a regression, `file` writes the file that the program reads, and `handover` decides where that file lies and for how
long.
"""

from .forms import Data, position_of
from .handover import on_disk

__all__ = ["Data", "on_disk", "position_of"]
