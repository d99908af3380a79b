"""A trained network, and the commands of `coordinator model`."""

import contextlib
import functools
import os
from collections.abc import Hashable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self

from . import _arrays, _child, _data, _flags, _format, _handover, _images, _module
from ._errors import BadInput, Error
from ._flags import StrPath
from ._images import Image, Images
from ._measured import ModelReading, Reading
from ._predictor import Predictor
from ._records import Record
from ._results import Embeddings, Evaluation, Picture, Prediction, Predictions, Summary, draw
from ._script.readers import Reader, images_of

if TYPE_CHECKING:
    import torch


class Model:
    """A model file, a cluster's job or published weights. `convoy.open` returns one.

    The keywords of each method are the flags of its command. An image is a path, a PIL image, an array or tensor
    (H×W, H×W×C or C×H×W, of integers, of floats from 0 to 1, or with the model's own normalisation) or the bytes of a
    file. A path may also name a folder or an archive, and an array may be a batch. A Dataset or a DataLoader gives its
    images without shuffling. A model with an intensity window or chosen bands also takes arrays of measured values,
    with all their bands. `data` is as in `convoy.train`.
    """

    def __init__(self, source: StrPath, flags: Mapping[str, Any] | None = None, template: bytes | None = None) -> None:
        self._source = os.path.abspath(source) if os.path.exists(source) else os.fspath(source)
        self._flags = dict(flags or {})
        self._device = {"device": self._flags.pop("device", None)}  # only some commands have the flag
        self._template = template  # see _module.TEMPLATE
        self._predictor = Predictor()
        self._known: tuple[Hashable, Summary] | None = None  # with the version that has this summary
        self._known_card: tuple[Hashable, dict[str, Any]] | None = None

    def __fspath__(self) -> str:
        """A model can stand wherever a command takes its name, as in `train(weights=model)`."""
        return self._source

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the process that `predict` keeps. A later call starts another."""
        self._predictor.close()

    def __repr__(self) -> str:
        return f"Model({self._source!r})"

    def _repr_html_(self) -> str:
        return _format.html_pairs({"model": self._source})

    def _target(self, flags: Mapping[str, Any]) -> tuple[str, dict[str, Any]]:
        """Returns the name of the network and all flags for a command."""
        return self._source, self._flags | dict(flags)

    def _known_summary(self) -> Summary:
        version = version_of(self._source)
        if self._known is None or self._known[0] != version:
            self._known = (version, self.summary())
        return self._known[1]

    def _targets(self) -> list[str]:
        """Returns the names of a regression model's outputs, and none for a classifier."""
        try:
            return list(self._known_summary().get("target_names", ()))
        except BadInput:  # the caller's own command explains better what is wrong with the model
            return []

    def _card(self) -> dict[str, Any]:
        """Returns the model's input steps. They are empty if it reads measured values, or cannot be opened."""
        version = version_of(self._source)
        if self._known_card is None or self._known_card[0] != version:
            try:
                card = _child.call("module card", self._source, flags=self._place())
            except BadInput:  # the caller's own command explains it
                card = {}
            self._known_card = (version, {} if "values" in card else card)
        return self._known_card[1]

    def _place(self) -> dict[str, Any]:
        """Returns the flags that say where the network is. A command that computes nothing lacks most others."""
        return {name: self._flags.get(name) for name in ("addr", "tls", "timeout", "model", "weights_key", "set")}

    def _as_photos(self, images: Iterable[Any]) -> Iterator[Any]:
        """Undoes the input steps for tensors that have already passed them."""
        card = functools.cache(self._card)
        for image in images:
            if _arrays.is_array(image) and _arrays.as_numpy(image).dtype.kind == "f" and card():
                from ._script.inputs import Input

                yield Input.of_card(card()).photo_for(image)
            else:
                yield image

    def _transformed(self, images: Any) -> dict[str, Any]:
        """Returns the flag which says that images have passed the script's own transform, as a Dataset's items have."""
        each = images if isinstance(images, list | tuple) else [images]
        are_tensors = all(_arrays.is_array(image) and _arrays.as_numpy(image).dtype.kind == "f" for image in each)
        are_items = _data.is_dataset(images) or are_tensors
        return {"as_is": True} if are_items and "script_transform" in self._card() else {}

    def _reading(self, flags: Mapping[str, Any]) -> ModelReading:
        def text(name: str) -> str:
            given = _flags.arguments({name: flags.get(name)})
            return given[0].partition("=")[2] if given else str(self._known_summary().get(name) or "")

        return functools.cache(lambda: Reading.parse(text("intensity"), text("bands")))

    def _paths(self, images: Images, folder: str, flags: Mapping[str, Any]) -> list[str]:
        reading = self._reading(flags)
        if _data.is_dataset(images):
            with contextlib.closing(images_of(images, self._card)) as items:
                return _images.paths(items, folder, reading)
        listed = _images.listed(images, lambda: self._known_summary().input, reading)
        return _images.paths(listed if flags.get("intensity") else self._as_photos(listed), folder, reading)

    def predict(self, images: Images, **flags: Any) -> Predictions:
        """Answers for an image or several, as `model predict` does. The model stays loaded for the next call.

        If an image cannot be read, the exception's `result` has the predictions for the others.
        `device="gpu"` computes the same answers on a GPU, here and in `embed`, `evaluate` and `calibrate`.
        """
        network, flags = self._target(self._device | self._transformed(images) | flags)
        complete = flags.get("top") is None and flags.get("all_scores") is not False
        if flags.get("out") is not None:
            raise TypeError(
                "predict returns its answers: save them with .to_pandas().to_csv(PATH), "
                "or call convoy.command('model predict', model, FOLDER, out=PATH)"
            )
        command = ["model", "predict", "--output=jsonl"]
        arguments = _child.command_line(command, [network, "-"], {"all_scores": complete} | flags)
        with _images.scratch() as folder:
            paths = self._paths(images, folder, flags)
            output, error = self._predictor.ask(arguments, version_of(network), paths)
        # A killed process may have left half a line.
        rows = [row for row in _child.json_lines(output[: output.rfind("\n") + 1]) if "error" not in row]
        result = Predictions((Prediction(row | {"image": _images.shorten(row["image"])}) for row in rows), complete)
        if error is not None:
            error.result = result
            raise error
        return result

    def embed(self, images: Images, **flags: Any) -> Embeddings:
        """Returns the images' feature vectors, as `model embed` does. `out` also keeps them as a .npy file."""
        network, flags = self._target(self._device | self._transformed(images) | flags)
        with _images.scratch() as folder:
            paths = self._paths(images, folder, flags)
            flags["out"] = os.path.abspath(flags.get("out") or os.path.join(folder, "embeddings.npy"))
            arguments = _child.command_line(["model", "embed", "--output=json"], [network, "-"], flags)
            with _child.Child(arguments) as child:
                child.request(paths)
                try:
                    return Embeddings(child.result())
                except Error as error:
                    error.result = error.result and Embeddings(error.result)
                    raise

    def evaluate(self, **flags: Any) -> Evaluation:
        """Computes the metrics, each class's scores and the worst mistakes, as `model eval` does.

        `roc=True` or a path also gives the ROC curves, as `roc_picture` and in `class_scores`. For a regression
        model, `plot=True` or a path gives the predicted against the true values, as `plot_picture`.
        """
        network, flags = self._target(self._device | flags)
        with _images.scratch() as folder:
            if flags.get("mistakes") != 0 and flags.get("mistakes_picture") is None:
                flags["mistakes_picture"] = os.path.join(folder, "mistakes.png")
            for name in "roc", "plot":
                if isinstance(flags.get(name), bool):
                    flags[name] = os.path.join(folder, f"{name}.png") if flags[name] else None
            with _handover.on_disk(flags, model=self._targets, reader=Reader(self._card)) as plain:
                fields = _child.call("model eval", network, flags=plain)
            drawn = flags.get("mistakes_picture") if fields["mistakes"] or fields.get("largest_errors") else None
            files = drawn, flags.get("roc"), flags.get("plot")
            return Evaluation(fields, *(Picture({}, file) if file else None for file in files))

    def export(self, out: StrPath, **flags: Any) -> Record:
        """Writes an .onnx file, a .safetensors file or a folder, as `model export` does."""
        network, flags = self._target(flags)
        flags["out"] = os.path.join(os.getcwd(), out)  # abspath would drop a final slash
        return Record(_handover.call("model export", network, flags=flags))

    def state_dict(self, module: "torch.nn.Module | None" = None, **flags: Any) -> dict[str, "torch.Tensor"]:
        """Returns the weights for `load_state_dict` of the PyTorch module that they were trained from.

        The last layer includes the model's thresholds and temperature, so the module decides as the model does.
        A model file or another process's job does not know that module's unused and unusual tensors. If keys are
        missing for that reason, pass the module.
        """
        if module is None:
            template = self._template or _module.stored_template(self._source)
        else:
            template = _module.template_of(module, self.summary()["input"])
        with _images.scratch() as folder:
            file = Path(folder, "model.safetensors")
            _handover.call("model export", self._source, flags=self._flags | flags | {"out": file})
            return _module.state_dict(file, template)

    def calibrate(self, out: StrPath | None = None, **flags: Any) -> Record:
        """Calibrates a run's model, as `model calibrate` does. Its other methods then use the calibration.

        `out` also exports the result. A file or a cluster's job needs it, and `convoy.open(result.file)` opens it.
        For two classes, `sensitivity=0.95` chooses a threshold for the `positive` class, and `threshold=` sets one.
        A regression model only learns to mark unfamiliar images.
        """
        flags = self._flags | self._device | flags | {"out": out and os.path.abspath(out)}
        with _handover.on_disk(flags, model=self._targets, reader=Reader(self._card)) as plain:
            return Record(_child.call("model calibrate", self._source, flags=plain))

    def explain(self, image: Image, **flags: Any) -> Picture:
        """Draws a class activation map, as `model explain` does. `class_` is its flag --class."""
        return self._draw("model explain", image, flags)

    def features(self, image: Image | None = None, **flags: Any) -> Picture:
        """Draws the feature maps of `layer`, or with `filters=True` the first kernels, as `model features` does.

        `index` takes a test image of the data set instead of `image`.
        """
        return self._draw("model features", image, flags)

    def _draw(self, command: str, image: Image | None, flags: Mapping[str, Any]) -> Picture:
        network, flags = self._target(self._transformed(image) | dict(flags))
        with _images.scratch() as folder:
            paths = [] if image is None else self._paths([image], folder, flags)
            return draw(command, network, *paths, flags=flags)

    def summary(self, **flags: Any) -> Summary:
        """Lists the layers with their shapes and costs, as `model summary` does."""
        return Summary(_handover.call("model summary", self._source, flags=self._place() | flags))


def version_of(network: str) -> Hashable:
    """Returns a value that changes when a model file is replaced, or a folder gets another one."""
    path = Path(network)
    files = [path]
    if os.path.isdir(path):
        files = [*path.glob("*.safetensors"), *path.glob("*.json"), *path.glob("jobs/*/checkpoints/*.safetensors")]
    stamps = []
    for file in sorted(files):
        try:
            s = file.stat()
        except OSError:
            continue  # a name that is no path, or a checkpoint that has just been dropped
        stamps.append((file, s.st_ino, s.st_size, s.st_mtime_ns, s.st_ctime_ns))
    return tuple(stamps)
