"""Convoy trains and runs image classifiers on CPUs. This package runs its program and returns the results.

    run = convoy.train(data="photos")
    run.test_accuracy, run.digest
    run.predict(["a.jpg", pil_image, array])

    run = convoy.train(model=net, data=(images, labels))
    net.load_state_dict(run.state_dict())

    for epoch in convoy.epochs(model=net, data=loader, optimizer=optimizer, epochs=10):
        scheduler.step(my_validation_loss(net))

Keywords are the program's flags, with underscores for dashes. See docs/guides/python.md.
"""

from ._commands import command, compare, plot, sample, summary
from ._commands import open as open  # not in __all__, so that `import *` keeps Python's own
from ._errors import BadInput, Cancelled, Error, Unreachable, Unsupported
from ._job import Job, job, submit
from ._loop import Epochs, epochs
from ._model import Model
from ._module import convert
from ._records import Rates, Record, Table
from ._results import Comparison, Embeddings, Evaluation, Picture, Prediction, Predictions, Summary
from ._run import Run, dry_run, train

__all__ = [
    "BadInput",
    "Cancelled",
    "Comparison",
    "Embeddings",
    "Epochs",
    "Error",
    "Evaluation",
    "Job",
    "Model",
    "Picture",
    "Prediction",
    "Predictions",
    "Rates",
    "Record",
    "Run",
    "Summary",
    "Table",
    "Unreachable",
    "Unsupported",
    "command",
    "compare",
    "convert",
    "dry_run",
    "epochs",
    "job",
    "plot",
    "sample",
    "submit",
    "summary",
    "train",
]
