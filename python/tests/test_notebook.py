"""Notebooks, in a real kernel."""

from pathlib import Path

import nbformat
from helpers import PATIENCE, TINY, programs
from jupyter_client.manager import start_new_kernel
from nbclient import NotebookClient

import convoy

COURSE = Path(__file__).parents[2] / "examples" / "first-course.ipynb"


def html_of(cell):
    return "".join(output.get("data", {}).get("text/html", "") for output in cell.outputs)


def test_the_first_course():
    notebook = nbformat.read(COURSE, as_version=4)
    nbformat.validate(notebook)
    cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    assert not any(cell.outputs or cell.execution_count for cell in cells), "commit the notebook without outputs"
    NotebookClient(notebook, timeout=4 * PATIENCE).execute()

    runs = convoy.command("job list", "runs")
    assert len(runs) == 6
    assert cells[-1].outputs[0].data["text/plain"] == "7"
    assert min(run.test_accuracy for run in runs) > 0.9
    for cell in cells:
        if "convoy.train(" in cell.source:
            assert html_of(cell).count("<img") >= 2, "curves and mistakes"
        assert "<progress" not in html_of(cell)


def test_progress_and_an_interrupt(photos):
    endless = TINY | {"data": str(photos), "epochs": 10_000, "batch": 1, "out": "run"}
    manager, kernel = start_new_kernel(startup_timeout=PATIENCE)
    drawn = []

    def watch(message):
        if message["msg_type"] in ("display_data", "update_display_data"):
            text = message["content"]["data"]["text/html"]
            drawn.append((message["msg_type"], text))
            if "loss" in text and sum("loss" in text for _, text in drawn) == 2:
                manager.interrupt_kernel()

    try:
        code = f"import convoy\nconvoy.train(**{endless})"
        reply = kernel.execute_interactive(code, output_hook=watch, timeout=PATIENCE)["content"]
        assert reply["ename"] == "KeyboardInterrupt" and "which is saved" in reply["evalue"]
        assert programs() == []
    finally:
        kernel.stop_channels()
        manager.shutdown_kernel(now=True)
    assert [kind for kind, _ in drawn].count("display_data") == 1, "one output, updated in place"
    assert convoy.open("run").phase == "paused"
