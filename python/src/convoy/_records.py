"""The program's JSON as objects. The fields are those of docs/output.schema.json."""

import copy
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar, cast, overload

from . import _format

if TYPE_CHECKING:
    import pandas


_RATES = ("pooled_rates", "validation_rates", "test_rates")


class Field[T]:
    """Gives a field its type. The field is None if the program has left it out."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, record: "Record | None", owner: type | None = None) -> T:
        return cast(T, self if record is None else record.get(self._name))


class Record:
    """A JSON object. Its fields are attributes, and also items: `record.digest`, `record["class"]`."""

    _shown: ClassVar[Sequence[str]] = ()  # the fields of the repr; by default all that fit into a cell

    def __init__(self, fields: Mapping[str, Any]) -> None:
        self._fields = dict(fields)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        if name not in self._fields:
            raise AttributeError(f"{type(self).__name__} has no {name!r}; its fields are {', '.join(self._fields)}")
        return self[name]

    def __getitem__(self, name: str) -> Any:
        if name == "cautions" and self._fields[name]:
            return Table(map(Caution, self._fields[name]))
        if name in _RATES:
            return Rates(self._fields[name])
        return wrap(self._fields[name])

    def __iter__(self) -> Iterator[str]:
        return iter(self._fields)

    def __dir__(self) -> Iterable[str]:
        return [*super().__dir__(), *self._fields]

    def __eq__(self, other: object) -> bool:
        return self._fields == (other._fields if isinstance(other, Record) else other)

    def keys(self) -> list[str]:
        return list(self._fields)

    def get(self, name: str, default: Any = None) -> Any:
        return self[name] if name in self._fields else default

    def to_dict(self) -> dict[str, Any]:
        """Returns the JSON as plain dicts and lists."""
        return copy.deepcopy(self._fields)

    def to_pandas(self) -> "pandas.Series[Any]":
        import pandas

        return pandas.Series(self.to_dict())

    def _summary(self) -> dict[str, Any]:
        names = [name for name in self._shown if name in self._fields]
        names = names or [name for name, value in self._fields.items() if _fits_cell(value)]
        shown = {name: self._fields[name] for name in names if self._fields.get(name) is not None}
        return rates_in(self._fields) | shown | errors_in(self._fields) | values_in(self._fields)

    def __repr__(self) -> str:
        return f"{type(self).__name__}({', '.join(f'{k}={v!r}' for k, v in self._summary().items())})"

    def _repr_html_(self) -> str:
        remarks = [caution["text"] for caution in self._fields.get("cautions", [])] + [self._fields.get("advice")]
        return _format.html_pairs(self._summary()) + "".join(_format.paragraph(text) for text in remarks if text)


class Caution(Record):
    """Says why a result may mislead. A flag in its remedy is a keyword here: --epochs 5 is epochs=5."""

    _shown = ("kind", "weight", "text")

    kind = Field[str]()
    weight = Field[str]()  # "caution" or "grave"
    text = Field[str]()  # ends with the remedy
    remedy = Field[str | None]()


class Rates(Record):
    """The sensitivity and the specificity on one split, for a job with `positive`. Intervals have 95 % confidence."""

    _shown = (
        *("positive_class", "sensitivity", "sensitivity_interval", "positive_examples"),
        *("specificity", "specificity_interval", "negative_examples"),
    )

    split = Field[str]()  # "test", "validation", or "pooled" for the folds
    positive_class = Field[str]()
    negative_class = Field[str | None]()
    positive_examples = Field[int]()
    negative_examples = Field[int]()
    true_positives = Field[int]()
    true_negatives = Field[int]()
    sensitivity = Field[float | None]()  # None without positive examples
    sensitivity_interval = Field[list[float] | None]()
    specificity = Field[float | None]()  # None without negative examples
    specificity_interval = Field[list[float] | None]()


class Table[R: Record](Sequence[R]):
    """A list of records, such as the epochs of a run."""

    def __init__(self, records: Iterable[R], shown: Sequence[str] = ()) -> None:
        self._records = list(records)
        self._shown = shown

    def __len__(self) -> int:
        return len(self._records)

    @overload
    def __getitem__(self, index: int) -> R: ...
    @overload
    def __getitem__(self, index: slice) -> "Table[R]": ...
    def __getitem__(self, index: int | slice) -> "R | Table[R]":
        if not isinstance(index, slice):
            return self._records[index]
        part = copy.copy(self)
        part._records = self._records[index]
        return part

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Sequence) and list(self) == list(other)

    def to_list(self) -> list[dict[str, Any]]:
        """Returns the JSON as plain dicts and lists."""
        return [record.to_dict() for record in self]

    def to_pandas(self) -> "pandas.DataFrame":
        """Returns a row for each record. Nested fields get names such as test_metrics.macro_f1."""
        import pandas

        return pandas.json_normalize(self.to_list())

    def _table(self) -> tuple[list[dict[str, Any]], list[str]]:
        rows = [record._summary() for record in self]
        present = dict.fromkeys(name for row in rows for name in row)
        return rows, [name for name in self._shown or present if name in present]

    def __repr__(self) -> str:
        return _format.text_table(*self._table()) if self else "[]"

    def _repr_html_(self) -> str:
        return _format.html_table(*self._table())


def wrap(value: Any) -> Any:
    """Returns an object as a Record, a list of objects as a Table, and any other value as it is."""
    if isinstance(value, dict):
        return Record(value)
    if isinstance(value, list) and all(isinstance(item, dict) for item in value):
        return Table(map(Record, value))
    return value


def rates_in(fields: Mapping[str, Any]) -> dict[str, float]:
    """Returns the sensitivity and the specificity of each split, by names such as test_rates.sensitivity."""
    return {
        f"{name}.{rate}": fields[name][rate]
        for name in _RATES
        for rate in ("sensitivity", "specificity")
        if rate in fields.get(name, ())
    }


def errors_in(fields: Mapping[str, Any]) -> dict[str, float]:
    """Returns a regression's metrics and the MAE of its constant guess, by names such as test_metrics.mae."""
    return {
        f"{name}.{metric}": figures[metric]
        for name, figures in fields.items()
        for metric in {"metrics": ("mae", "rmse", "r2"), "baselines": ("mae",)}.get(name.rpartition("_")[2], ())
        if isinstance(figures, dict) and figures.get(metric) is not None
    }


def values_in(fields: Mapping[str, Any]) -> dict[str, float]:
    """Returns an image's numbers for each target, by names such as predicted_count and true_count."""
    entries = fields["values"] if isinstance(fields.get("values"), list) else []
    named = [entry for entry in entries if isinstance(entry, dict) and "name" in entry]
    return {start + e["name"]: e[field] for e in named for field, start in _format.VALUES.items() if field in e}


def _fits_cell(value: Any) -> bool:
    if isinstance(value, list):
        return len(value) <= 10 and not any(isinstance(item, list | dict) for item in value)
    return not isinstance(value, dict)
