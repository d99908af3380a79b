"""Writes images, tables KIND.csv, and workbooks KIND-VARIANT.xlsx that show the same tables."""

import csv
import datetime
import os
from collections.abc import Callable
from typing import Any

import openpyxl
import xlsxwriter
from openpyxl.cell.rich_text import CellRichText, TextBlock
from openpyxl.cell.text import InlineFont
from openpyxl.styles import Font
from PIL import Image

N, STAMP = 12, 20240131235900
os.mkdir("images")
for i in range(N):
    Image.new("L", (4, 4), 10 * i).save(f"images/{i + 1:03}.png")
    Image.new("L", (4, 4), 10 * i + 5).save(f"images/{STAMP + i}.png")


def table(heading: list[str], label: Callable[[int], list[Any]]) -> list[list[Any]]:
    return [["file", *heading]] + [[f"{i + 1:03}.png", *label(i)] for i in range(N)]


TABLES: dict[str, list[list[Any]]] = {
    "pets": table(["label"], lambda i: [["cat", "dog", "Füchsin"][i // 4]]),
    "codes": table(["label"], lambda i: [f"{7 + i % 3:03}"]),
    "days": table(["label"], lambda i: [datetime.date(2024, 1, 1 + i % 3)]),
    "truth": table(["label"], lambda i: [["TRUE", "FALSE"][i % 2]]),
    "marks": table(["cat", "dog", "fox"], lambda i: [i % 2, i // 2 % 2, int(i % 3 == 0)]),
    "stamps": [["id", "label"]] + [[STAMP + i, i % 3] for i in range(N)],
}
for kind, rows in TABLES.items():
    with open(f"{kind}.csv", "w", newline="", encoding="utf-8") as f:
        csv.writer(f).writerows(rows)
PETS = TABLES["pets"]


def openpyxl_book(name: str, rows: list[list[Any]], change: Callable[[Any], None] = lambda sheet: None) -> None:
    book = openpyxl.Workbook()
    for row in rows:
        book.active.append(row)
    change(book.active)
    book.save(f"{name}.xlsx")


def style(sheet: Any, cells: str, **attributes: Any) -> None:
    for row in sheet[cells]:
        for cell in row:
            for key, value in attributes.items():
                setattr(cell, key, value)


def report(sheet: Any) -> None:
    sheet.move_range("A1:B13", rows=3, cols=2)
    sheet["C1"], sheet["C2"] = "Labels of the pets", "=TODAY()"
    sheet.merge_cells("C1:F1")
    for top in 5, 9, 13:
        sheet.merge_cells(f"D{top}:D{top + 3}")
    style(sheet, "A1:K60", font=Font(bold=True))
    sheet.row_dimensions[6].hidden = True
    sheet["D5"] = CellRichText("c", TextBlock(InlineFont(i=True), "at"))
    sheet.parent.create_sheet("Read me", 0).append(["Labelled in January", 2024])


def two_headings(sheet: Any) -> None:
    sheet.merge_cells("A1:A2")
    sheet.merge_cells("B1:D1")


for kind in "pets", "marks":
    openpyxl_book(f"{kind}-openpyxl", TABLES[kind])
openpyxl_book("pets-report", PETS, report)
openpyxl_book("pets-uncomputed", PETS[:1] + [[file, f'="{label}"'] for file, label in PETS[1:]])
openpyxl_book("days-openpyxl", TABLES["days"])
openpyxl_book("truth-openpyxl", table(["label"], lambda i: [i % 2 == 0]))
openpyxl_book("stamps-bold", TABLES["stamps"], lambda s: style(s, "A1:B13", font=Font(bold=True)))
openpyxl_book(
    "codes-openpyxl",
    [["id", "label"]] + [[i + 1, 7.0 + i % 3] for i in range(N)],
    lambda s: style(s, "A2:B13", number_format="000"),
)
openpyxl_book(
    "marks-headings",
    [["file", "Labels"], [None, "cat", "dog", "fox"], *TABLES["marks"][1:]],
    two_headings,
)

for variant, options in {"shared": {}, "inline": {"constant_memory": True}, "formulas": {}}.items():
    with xlsxwriter.Workbook(f"pets-{variant}.xlsx", options) as book:
        sheet = book.add_worksheet()
        for y, row in enumerate(PETS):
            sheet.write_row(y, 0, row)
            if variant == "formulas":
                sheet.write_formula(y, 1, f'="{row[1]}"', None, row[1])
with xlsxwriter.Workbook("pets-uncomputed-zeros.xlsx") as book:
    sheet = book.add_worksheet()
    for y, (file, label) in enumerate(PETS):
        sheet.write_row(y, 0, [file, f'="{label}"' if y else label])
