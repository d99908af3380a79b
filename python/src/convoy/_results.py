"""The results of the model commands."""

import array
import base64
import csv
import os
import stat
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from . import _format, _handover, _images
from ._flags import StrPath
from ._records import Field, Record, Table, errors_in, values_in

if TYPE_CHECKING:
    import numpy.typing
    import pandas


class Picture(Record):
    """A picture that the program has drawn. A notebook shows it. `content` is the PNG or SVG file."""

    def __init__(self, fields: Mapping[str, Any], file: StrPath) -> None:
        super().__init__(fields)
        self.content = Path(file).read_bytes()
        self._private = not os.stat(file).st_mode & stat.S_IROTH

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Picture) and self.content == other.content

    def save(self, path: StrPath, overwrite: bool = False) -> None:
        """Replaces only a picture of Convoy, unless `overwrite` is set. A picture of restricted data is private."""
        with _images.scratch() as folder:
            file = Path(folder, "picture")
            file.write_bytes(self.content)
            flags = {"private": self._private, "overwrite": overwrite}
            _handover.call("module save-picture", file, os.path.abspath(path), flags=flags)

    def _repr_png_(self) -> bytes | None:
        return self.content if self.content.startswith(b"\x89PNG") else None

    def _repr_html_(self) -> str:
        kind = "png" if self._repr_png_() else "svg+xml"
        source = f"data:image/{kind};base64,{base64.b64encode(self.content).decode()}"
        return f'<img src="{source}" style="max-width:100%">'

    def __repr__(self) -> str:
        return f"<Picture, {self._fields.get('file') or f'{len(self.content)} bytes'}>"


def draw(command: str, *operands: StrPath, flags: Mapping[str, Any]) -> Picture:
    """Runs a command that draws into the file of --out, which is a temporary one by default."""
    with _images.scratch() as folder:
        out = os.path.abspath(flags.get("out") or os.path.join(folder, "picture.png"))
        fields = _handover.call(command, *operands, flags={**flags, "out": out})
        if not flags.get("out"):
            del fields["file"]
        return Picture(fields, out)


class Prediction(Record):
    """The answer for one image. `predictions` has the classes, the answer first. A regression has `values`."""

    image = Field[str]()
    predictions = Field[Table[Record]]()
    labels = Field[Sequence[str] | None]()  # of a multi-label model: the classes above their thresholds
    unfamiliar = Field[bool | None]()  # of a calibrated model
    distance = Field[float | None]()

    @property
    def values(self) -> dict[str, float]:
        """A regression model's answers, by the names of the targets."""
        return {v["name"]: _number(v["predicted_value"]) for v in self._fields.get("values", ())}

    @property
    def value(self) -> float:
        """The answer of a regression model with one target."""
        if len(self.values) != 1:
            raise ValueError(f"the model has {len(self.values)} numeric targets: read .values, or for classes .label")
        return next(iter(self.values.values()))

    @property
    def out_of_range(self) -> list[str]:
        """The targets whose values lie clearly outside the range of the training values, such as a negative count."""
        return [v["name"] for v in self._fields.get("values", ()) if v.get("out_of_range")]

    def _classes(self) -> list[dict[str, Any]]:
        if self.values:
            raise ValueError("a regression model has no classes: read a prediction's .values, or use numpy.asarray")
        return list(self._fields["predictions"])

    @property
    def label(self) -> str:
        """The name of the most probable class, or of the class that a binary model's threshold chooses."""
        return str(self._classes()[0]["name"])

    @property
    def probability(self) -> float:
        """The probability of that class."""
        return _number(self._classes()[0]["probability"])

    @property
    def probabilities(self) -> dict[str, float]:
        """The probabilities by the names of the classes, in the order of `predictions`."""
        return {c["name"]: _number(c["probability"]) for c in self._classes()}

    def _by_class(self) -> list[dict[str, Any]]:
        return sorted(self._fields["predictions"], key=lambda c: c["class"])

    def _summary(self) -> dict[str, Any]:
        marks = {name: value for name, value in self._fields.items() if name in ("labels", "unfamiliar", "distance")}
        if self.out_of_range:
            marks["out_of_range"] = self.out_of_range
        answer: dict[str, Any] = values_in(self._fields) or {"label": self.label, "probability": self.probability}
        return {"image": self.image, **answer, **marks}


class Predictions(Table[Prediction]):
    """A prediction for each image. `numpy.asarray` gives the probabilities, with the columns of `classes`.

    For a regression model it gives the values, as scikit-learn does: [N] for one target, else a column for each.
    """

    def __init__(self, records: Iterable[Prediction], complete: bool) -> None:
        super().__init__(records)
        self._complete = complete

    @property
    def labels(self) -> list[str]:
        """The `label` of each image."""
        return [p.label for p in self]

    @property
    def classes(self) -> list[str]:
        """The names of all classes, in the network's order."""
        return [c["name"] for c in self._all_scores()[0]] if self else []

    @property
    def targets(self) -> list[str]:
        """The names of a regression model's targets, in the network's order."""
        return list(self[0].values) if self else []

    def _all_scores(self) -> list[list[dict[str, Any]]]:
        if not self._complete:
            raise ValueError("these predictions lack some classes: leave out top= to get all probabilities")
        return [p._by_class() for p in self]

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> "numpy.typing.NDArray[Any]":
        import numpy

        if self.targets:
            values = numpy.array([list(p.values.values()) for p in self], dtype=dtype)
            return values if len(self.targets) > 1 else values[:, 0]
        return numpy.array([[_number(c["probability"]) for c in row] for row in self._all_scores()], dtype=dtype)

    def to_pandas(self) -> "pandas.DataFrame":
        """Returns image, label and probability, and a column score_NAME for each class, as `predict -o csv` has.

        A regression model has image, and predicted_NAME for each target. If any prediction has targets that are
        `out_of_range`, a column of that name lists them.
        """
        import pandas

        return pandas.DataFrame(
            [p._summary() | {f"score_{c['name']}": c["probability"] for c in p._by_class()} for p in self]
        )


class Embeddings(Sequence[list[float]]):
    """A feature vector for each image of `images`. `numpy.asarray` gives the float32 matrix."""

    def __init__(self, fields: Mapping[str, Any]) -> None:
        rows, columns = fields["shape"]
        self.shape: tuple[int, int] = (rows, columns)
        content = Path(fields["file"]).read_bytes()
        self._values = array.array("f", content[len(content) - 4 * rows * columns :])  # after the header
        with open(fields["file_list"], encoding="utf-8-sig", newline="") as table:
            self.images = [_images.shorten(row["file"]) for row in csv.DictReader(table)]

    def __len__(self) -> int:
        return self.shape[0]

    def __getitem__(self, index: Any) -> Any:
        rows, columns = range(len(self))[index], self.shape[1]
        if isinstance(rows, range):
            return [self[row] for row in rows]
        return self._values[rows * columns : (rows + 1) * columns].tolist()

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> "numpy.typing.NDArray[Any]":
        import numpy

        return numpy.array(self._values, dtype=dtype or numpy.float32).reshape(self.shape)

    def to_pandas(self) -> "pandas.DataFrame":
        import pandas

        return pandas.DataFrame(self.__array__(), index=pandas.Index(self.images, name="image"))

    def __repr__(self) -> str:
        return f"Embeddings(images={self.shape[0]}, features={self.shape[1]})"

    def _repr_html_(self) -> str:
        return _format.html_pairs({"images": self.shape[0], "features": self.shape[1]})


class Evaluation(Record):
    """The result of `model eval`. The figures have their split's name, such as `test_accuracy` or `train_loss`."""

    _shown = (
        *("data", "split", "examples"),
        *(f"{split}_{name}" for split in ("test", "validation", "train", "all") for name in ("accuracy", "loss")),
        *("pooled_accuracy", "pooled_loss", "auc", "calibration_error", "temperature"),
    )

    test_accuracy = Field[float | None]()
    test_loss = Field[float | None]()
    test_metrics = Field[Record | None]()  # for a regression: mae, rmse and r2
    test_baselines = Field[Record | None]()  # the same for the best constant guess
    target_scores = Field[Table[Record] | None]()  # of a regression, in place of `class_scores`
    largest_errors = Field[Table[Record] | None]()  # and of `mistakes`
    # These are of `positive_class` if there are two classes, and else the means of all classes.
    auc = Field[float | None]()
    sensitivity = Field[float | None]()
    specificity = Field[float | None]()
    positive_class = Field[str | None]()
    whole_groups = Field[Record | None]()  # with `group_accuracy`, if the images are in named groups
    calibration_error = Field[float | None]()
    class_scores = Field[Table[Record]]()
    mistakes = Field[Table[Record]]()
    confusion = Field[Sequence[list[int]] | None]()  # a row for each true class

    def __init__(
        self,
        fields: Mapping[str, Any],
        mistakes_picture: Picture | None,
        roc_picture: Picture | None = None,
        plot_picture: Picture | None = None,
    ) -> None:
        super().__init__(fields)
        self.mistakes_picture = mistakes_picture
        self.roc_picture = roc_picture
        self.plot_picture = plot_picture

    def to_pandas(self) -> Any:
        """Returns a DataFrame with the precision, recall, specificity and AUC of each class, or each target's errors."""
        return (self.target_scores or self.class_scores).to_pandas()

    def _summary(self) -> dict[str, Any]:
        assumed = any(caution["kind"] == "assumed_positive" for caution in self._fields.get("cautions", []))
        names = ("positive_class", "sensitivity", "sensitivity_interval", "specificity", "specificity_interval")
        if assumed or "positive_class" not in self._fields:
            return super()._summary()
        return {name: self._fields[name] for name in names if name in self._fields} | super()._summary()

    def _pictures(self) -> str:
        pictures = self.roc_picture, self.plot_picture, self.mistakes_picture
        return "".join(picture._repr_html_() for picture in pictures if picture)

    def _repr_html_(self) -> str:
        return super()._repr_html_() + (self.target_scores or self.class_scores)._repr_html_() + self._pictures()


class Comparison(Record):
    """The result of `model compare`. `old` and `new` each have `test_accuracy` and `correct`."""

    _shown = (
        *("data", "examples", "gained", "lost"),
        *("accuracy_difference", "mae_difference", "difference_interval", "p_value", "verdict", "conclusion"),
    )

    old = Field[Record]()
    new = Field[Record]()
    examples = Field[int]()
    gained = Field[int]()
    lost = Field[int]()
    accuracy_difference = Field[float]()
    mae_difference = Field[float | None]()  # of regression models, whose accuracies are None
    target_changes = Field[Table[Record] | None]()
    difference_interval = Field[list[float]]()
    p_value = Field[float]()
    verdict = Field[str]()  # about the new model: "better", "worse" or "unclear"
    trade_off = Field[bool]()  # the verdict is unclear, because one rate has risen and the other one has fallen
    conclusion = Field[str]()  # the verdict in words
    # These exist if a model has a positive class. Each change has `old_rate`, `new_rate` and `p_value`.
    positive_class = Field[str | None]()
    sensitivity_change = Field[Record | None]()
    specificity_change = Field[Record | None]()
    class_scores = Field[Table[Record]]()
    gained_images = Field[Table[Record]]()
    lost_images = Field[Table[Record]]()

    def __init__(self, fields: Mapping[str, Any], picture: Picture | None) -> None:
        super().__init__(fields)
        self.picture = picture  # of the lost and gained images; None if there are none

    def to_pandas(self) -> Any:
        """Returns a DataFrame with the gains and losses of each class, or the change of each target."""
        return (self.target_changes or self.class_scores).to_pandas()

    def _summary(self) -> dict[str, Any]:
        rates = {
            f"{role}.{name}": self._fields[f"{name}_change"][f"{role}_rate"]
            for name in ("sensitivity", "specificity")
            for role in ("old", "new")
            if f"{name}_change" in self._fields
        }
        figures = {
            f"{role}.{name}": value
            for role in ("old", "new")
            for name, value in (errors_in(self._fields[role]) or {"test_accuracy": self[role].test_accuracy}).items()
        }
        return rates | figures | super()._summary()

    def _repr_html_(self) -> str:
        picture = self.picture._repr_html_() if self.picture else ""
        return super()._repr_html_() + (self.target_changes or self.class_scores)._repr_html_() + picture


class Summary(Record):
    """The result of `model summary`."""

    _shown = ("model", "input", "classes", "params", "macs")

    params = Field[int]()
    macs = Field[int]()

    @property
    def layers(self) -> Table[Record]:
        return Table(self.get("layers", []), ("name", "description", "output", "params", "macs", "receptive_field"))

    def to_pandas(self) -> Any:
        """Returns a DataFrame of the layers."""
        return self.layers.to_pandas()

    def __repr__(self) -> str:
        return f"{super().__repr__()}\n{self.layers!r}"

    def _repr_html_(self) -> str:
        return super()._repr_html_() + self.layers._repr_html_()


def _number(value: float | None) -> float:
    """JSON has null for NaN."""
    return float("nan" if value is None else value)
