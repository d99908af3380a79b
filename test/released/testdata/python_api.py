"""Prints the public API of the package convoy in a folder as JSON: python_api.py FOLDER.

Each public name has what it offers to a caller, and the parameters that it requires of one.
"""

import ast
import importlib
import inspect
import json
import sys
from collections.abc import Iterator
from typing import Any

Description = dict[str, list[str]]


def is_public(name: str) -> bool:
    """Python and notebooks call the names that end with an underscore, such as __len__ and _repr_html_."""
    return not name.startswith("_") or name.endswith("_")


def describe_function(function: Any) -> Description:
    offers, requires = ["a call"], []
    for position, p in enumerate(inspect.signature(function).parameters.values()):
        if p.kind in (p.VAR_POSITIONAL, p.VAR_KEYWORD):
            offers.append(f"any {p.kind.description} parameter")
            continue
        name = f"number {position}" if p.kind is p.POSITIONAL_ONLY else p.name
        if p.kind is not p.KEYWORD_ONLY:
            offers.append(f"the parameter {name} at position {position}")
        if p.kind is not p.POSITIONAL_ONLY:
            offers.append(f"the keyword {name}")
        if p.default is p.empty:
            requires.append(name)
        else:
            offers.append(f"the default {name}={p.default!r}")
    return {"offers": offers, "requires": requires}


def assigned_attributes(cls: type) -> Iterator[str]:
    """Yields the attributes that the methods of a class give to self."""
    for node in ast.walk(ast.parse(inspect.getsource(cls))):
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and ast.unparse(node.value) == "self":
            yield node.attr


def members(cls: type) -> dict[str, Any]:
    """Returns the methods and attributes that the package defines for a class, also in its bases."""
    found: dict[str, Any] = {}
    for base in reversed(cls.__mro__):
        if base.__module__.startswith("convoy"):
            found |= dict.fromkeys(assigned_attributes(base))
            found |= {name: value for name, value in vars(base).items() if callable(value) or name[0] != "_"}
    return {name: getattr(cls, name, None) for name in found if is_public(name)}


def describe(name: str, value: Any) -> Iterator[tuple[str, Description]]:
    if inspect.isclass(value):
        yield name, {"offers": [f"the base {base.__name__}" for base in value.__mro__ if is_public(base.__name__)]}
        for member, inner in members(value).items():
            yield from describe(f"{name}.{member}", inner)
    elif inspect.isfunction(value):
        yield name, describe_function(value)
    else:
        yield name, {"offers": ["a value"]}


def main() -> None:
    sys.path.insert(0, sys.argv[1])
    package = importlib.import_module("convoy")
    api = {"convoy": {"offers": [f"{name} in __all__" for name in package.__all__]}}
    for name, value in vars(package).items():
        if not name.startswith("_"):
            api.update(describe(f"convoy.{name}", value))
    json.dump(api, sys.stdout)


if __name__ == "__main__":
    main()
