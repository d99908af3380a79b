"""A model gives the same decisions through every interface, or its export is refused with the cause.

A decision is the sorted list of the classes that a model answers, or the list of its numbers.
"""

import contextlib
import csv
import html
import json
import re
import shutil
import subprocess
import urllib.parse
import urllib.request
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import onnxruntime
import pytest
import timm
import torch
from helpers import program, until
from numpy.typing import NDArray
from PIL import Image
from torch.utils.data import DataLoader
from torchvision import datasets, transforms

import convoy
from convoy import _programs

Decision = list[str] | list[float]
Levels = NDArray[np.float64]  # of red, green and blue, from 0 to 1

SIDE, TRAIN, VALIDATION, TEST = 32, 160, 60, 30
TIMM_NETWORK = {
    "model": "mobilenet-v3-small",
    "pretrained": False,
    "resize": SIDE,
    "epochs": 8,
    "batch": 16,
    "threads": 1,
}


def colour(pixels: NDArray[np.float64]) -> Image.Image:
    return Image.fromarray((255 * pixels).astype(np.uint8))


def grey(pixels: NDArray[np.float64]) -> Image.Image:
    return Image.fromarray((255 * pixels[..., 0]).astype(np.uint8))


def sixteen_bits(pixels: NDArray[np.float64]) -> Image.Image:
    return Image.fromarray((1000 + 3000 * pixels[..., 0]).astype(np.uint16))


def brightest(levels: Levels) -> str:
    return ["red", "green", "blue"][levels.argmax()]


def diagnosis(levels: Levels) -> str:
    """The classes overlap, because grey images do not show the second level. So a threshold changes many answers."""
    return "ill" if levels[0] + levels[1] > 1 else "well"


def bright_colours(levels: Levels) -> str:
    """An image does not show exactly which labels it has, so weights on the classes move the best thresholds."""
    noisy = levels + 0.4 * (1000 * levels % 1)
    return "|".join(name for name, level in zip(["red", "green", "blue"], noisy, strict=True) if level > 0.8)


def redness(levels: Levels) -> str:
    return f"{100 + 50 * levels[0]:.2f}"


@dataclass
class Case:
    image: Callable[[NDArray[np.float64]], Image.Image]
    label: Callable[[Levels], str]
    training: dict[str, Any]
    calibration: dict[str, Any] | None
    timm_refusal: str | None = None


SCREENING = {"positive": "ill", "sensitivity": 0.95}
CASES = {
    "classes, colour": Case(colour, brightest, {}, {}),
    "threshold, grey": Case(grey, diagnosis, {}, SCREENING),
    "threshold, 16 bits": Case(sixteen_bits, diagnosis, {}, SCREENING, "intensity window"),
    "labels, colour": Case(colour, bright_colours, {"set": {"thresholds": "best"}, "class_weights": {"red": 8}}, {}),
    "regression, grey": Case(grey, redness, {"target_column": "label"}, None),
    "regression, 16 bits": Case(sixteen_bits, redness, {"target_column": "label"}, {}, "intensity window"),
}


def draw_examples(case: Case) -> Iterator[tuple[str, str, Image.Image]]:
    """Yields the split, the label and the image of each example."""
    random = np.random.default_rng(1)
    for split in ["train"] * TRAIN + ["val"] * VALIDATION + ["test"] * TEST:
        levels = random.uniform(size=3)
        yield split, case.label(levels), case.image(0.75 * levels + 0.25 * random.uniform(size=(SIDE, SIDE, 3)))


def write_set(case: Case) -> dict[Path, str]:
    """Writes the folder "set" with a table, and returns the labels of its test images."""
    Path("set").mkdir()
    rows = []
    for i, (split, label, image) in enumerate(draw_examples(case)):
        image.save(f"set/{i}.png")
        rows.append((f"{i}.png", label, split))
    with open("set/labels.csv", "w", newline="") as table:
        csv.writer(table).writerows([("file", "label", "split"), *rows])
    return {Path("set", file): label for file, label, split in rows if split == "test"}


def of_prediction(row: dict[str, Any]) -> Decision:
    if "values" in row:
        return [v["predicted_value"] for v in row["values"]]
    return sorted(row["labels"]) if "labels" in row else [row["predictions"][0]["name"]]


def by_command(model: Path, files: Sequence[Path]) -> list[Decision]:
    return [of_prediction(row) for row in program("model", "predict", model, *files)]


def by_python(run: convoy.Run, files: Sequence[Path]) -> list[Decision]:
    return [of_prediction(row) for row in run.predict(files).to_list()]


def by_go(decide: Path, model: Path, files: Sequence[Path]) -> list[Decision]:
    lines = subprocess.run([decide, model, *files], check=True, stdout=subprocess.PIPE).stdout.splitlines()
    return [row["values"] or sorted(row["labels"] or []) for row in map(json.loads, lines)]


@contextlib.contextmanager
def server(*arguments: object) -> Iterator[str]:
    """Runs a command that serves on loopback, and gives the first address that it prints."""
    log = Path("server.log")

    def address() -> re.Match[str] | None:
        assert process.poll() is None, log.read_text()
        return re.search(r'(http://127\.0\.0\.1:[^\s"]+)[\s"]', log.read_text())

    command = [_programs.path("coordinator"), *map(str, arguments)]
    with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as process:
        try:
            yield until(address)[1]
        finally:
            process.kill()


def direct_client() -> urllib.request.OpenerDirector:
    return urllib.request.build_opener(urllib.request.ProxyHandler({}))


def by_server(model: Path, files: Sequence[Path], several: bool) -> list[Decision]:
    def decision(answer: Any) -> Decision:
        if isinstance(answer, dict):
            return of_prediction(answer)
        return sorted(c["label"] for c in answer if c["above_threshold"]) if several else [answer[0]["label"]]

    with server("model", "serve", model, "--listen=127.0.0.1:0", "--threads=1") as url:
        url, client = urllib.parse.urljoin(url, "/predict"), direct_client()
        return [decision(json.load(client.open(url, file.read_bytes()))) for file in files]


def by_web_ui(run: Path, files: Sequence[Path], several: bool) -> list[Decision]:
    def decision(page: str) -> Decision:
        buttons = re.findall(r"<button[^>]*>\s*<span>([^<]*)(.*?)</span>\s*<span>([^<]*)</span>", page, re.DOTALL)
        if "<progress" not in page:
            return [float(value) for _, _, value in buttons]
        chosen = [name for name, mark, _ in buttons if "✓" in mark] if several else [buttons[0][0]]
        return sorted(html.unescape(name).strip() for name in chosen)

    with server("job", "web", run, "--http=127.0.0.1:0") as link:
        url, client = link + "photo?" + urllib.parse.urlencode({"job": run}), direct_client()
        return [decision(client.open(url, file.read_bytes()).read().decode()) for file in files]


def by_usual_rule(outputs: NDArray[np.float32], names: Sequence[str], kind: str, cutoff: float = 0) -> Decision:
    """Reads outputs as a program does that knows nothing of Convoy."""
    if kind == "numbers":
        return [float(value) for value in outputs]
    if kind == "several":
        return sorted(name for name, output in zip(names, outputs, strict=True) if output > cutoff)
    return [names[outputs.argmax()]]


def by_onnx(run: convoy.Run, files: Sequence[Path], kind: str) -> list[Decision]:
    session = onnxruntime.InferenceSession(run.export("photos.onnx", with_preprocessing=True).file)
    names = json.loads(session.get_modelmeta().custom_metadata_map["classes"])
    takes_values = session.get_inputs()[0].type == "tensor(float)"
    decisions = []
    for image in map(Image.open, files):
        pixels = np.atleast_3d(image).astype(np.float32) if takes_values else np.asarray(image.convert("RGB"))
        outputs = dict(zip([o.name for o in session.get_outputs()], session.run(None, {"image": pixels}), strict=True))
        first = "labels" if kind == "several" else next(iter(outputs))
        decisions.append(by_usual_rule(outputs[first], names, kind))
        if "labels" in outputs:
            assert by_usual_rule(outputs["labels"], names, "several") == decisions[-1]
    return decisions


def by_onnx_network(run: convoy.Run, files: Sequence[Path], kind: str) -> list[Decision]:
    """Preprocesses as the metadata says. The images have the network's size."""
    session = onnxruntime.InferenceSession(run.export("network.onnx").file)
    meta = session.get_modelmeta().custom_metadata_map
    steps, output = json.loads(meta["input"]), json.loads(meta["output"])
    assert set(output.get("thresholds", [0.5])) == {0.5}  # a program that obeys them applies none twice
    pixels = np.stack([np.atleast_3d(Image.open(file)) for file in files]).astype(np.float64)
    if window := steps.get("values", {}).get("intensity"):
        pixels = ((pixels - window["low"]) * 255 / (window["high"] - window["low"])).round().clip(0, 255)
    batch = ((pixels / 255 - steps["mean"]) / steps["std"]).transpose(0, 3, 1, 2).astype(np.float32)
    return [by_usual_rule(row, json.loads(meta["classes"]), kind) for row in session.run(None, {"images": batch})[0]]


def by_timm(folder: str, files: Sequence[Path], kind: str) -> list[Decision]:
    model = timm.create_model(f"local-dir:{folder}", pretrained=True).eval()
    transform = timm.data.create_transform(**timm.data.resolve_model_data_config(model))
    with torch.no_grad():
        outputs = model(torch.stack([transform(Image.open(file).convert("RGB")) for file in files])).numpy()
    return [by_usual_rule(row, model.pretrained_cfg["label_names"], kind) for row in outputs]


def check_evaluation(run: Path, labels: dict[Path, str], want: list[Decision], kind: str) -> None:
    """`model eval` lists only mistakes, so its decisions follow from those, and from the counts of each class."""
    result = program("model", "eval", run, "--mistakes", 3 * len(labels))
    if kind == "numbers":
        values = {e["example_file"]: e["values"][0]["predicted_value"] for e in result["largest_errors"]}
        assert np.allclose([[values[file.name]] for file in labels], want, rtol=1e-6)
        return
    truth = [sorted(filter(None, label.split("|"))) for label in labels.values()]
    wrong = {file.name for file, decision, true in zip(labels, want, truth, strict=True) if decision != true}
    assert {Path(mistake["example_file"]).name for mistake in result["mistakes"]} == wrong
    counts = Counter({c["name"]: c["predicted"] for c in result["class_scores"]})
    assert counts == Counter(name for decision in want for name in decision)


def check_interfaces(run: convoy.Run, labels: dict[Path, str], decide: Path, refusal: str | None) -> list[Decision]:
    """Returns the decisions for the test images, on which all interfaces agree."""
    files, kind = list(labels), run.get("target_kind") or "one"
    want = by_command(run.path, files)
    assert len({tuple(decision) for decision in want}) > 1, "a constant model agrees too easily"
    check_evaluation(run.path, labels, want, kind)
    copy = Path(shutil.copy(run.path / "model.safetensors", "copy.safetensors"))
    got = {
        "a copy of the model's file": by_command(copy, files),
        "Python": by_python(run, files),
        "model serve": by_server(run.path, files, kind == "several"),
        "the web UI": by_web_ui(run.path, files, kind == "several"),
        "Go": by_go(decide, run.path, files),
        "Go with an export": by_go(decide, Path(run.export("export.safetensors").file), files),
        "ONNX Runtime": by_onnx(run, files, kind),
        "ONNX Runtime with the network alone": by_onnx_network(run, files, kind),
        "the ONNX file, read back": by_command(Path("photos.onnx"), files),
    }
    if refusal:
        with pytest.raises(convoy.BadInput, match=refusal):
            run.export("timm/", format="timm")
        assert not Path("timm").exists()
    else:
        got["timm"] = by_timm(run.export("timm/", format="timm").file, files, kind)
        got["timm's folder, read back"] = by_command(Path("timm"), files)
    for interface, decisions in got.items():
        if kind == "numbers":  # the web UI rounds to the third digit of the targets' deviation, which is 14
            assert np.allclose(decisions, want, rtol=0, atol=0.06 if interface == "the web UI" else 0.01), interface
        else:
            assert decisions == want, interface
    return want


def check_thresholds_matter(run: convoy.Run, files: Sequence[Path], decisions: list[Decision]) -> None:
    """Without such images, an interface that ignores the thresholds would agree too."""
    likely = [sorted(c.name for c in row.predictions if c.probability > 0.5) for row in run.predict(files)]
    assert likely != decisions, "no threshold changes an answer"


@pytest.fixture(scope="module")
def decide(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A Go program that uses package infer."""
    folder = tmp_path_factory.mktemp("go")
    subprocess.run(["go", "build", "-o", folder, "./infer/testdata/decide"], cwd=Path(__file__).parents[2], check=True)
    return next(folder.iterdir())


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_all_interfaces_agree(case: Case, decide: Path) -> None:
    labels = write_set(case)
    with convoy.train(data="set", out="run", **TIMM_NETWORK | case.training) as run:
        if case.calibration is not None:
            run.calibrate(**case.calibration)
        decisions = check_interfaces(run, labels, decide, case.timm_refusal)
        if case.label in (diagnosis, bright_colours):
            check_thresholds_matter(run, list(labels), decisions)


def test_all_interfaces_agree_for_a_script(decide: Path) -> None:
    """The module has one logit, and gets its weights back."""
    labels = {}
    for i, (split, label, image) in enumerate(draw_examples(Case(grey, diagnosis, {}, None))):
        file = Path(split, label, f"{i}.png")
        file.parent.mkdir(parents=True, exist_ok=True)
        image.convert("RGB").save(file)
        if split == "test":
            labels[file] = label
    transform = transforms.Compose([transforms.ToTensor(), transforms.Normalize([0.4] * 3, [0.3] * 3)])
    loaders = {
        split: DataLoader(datasets.ImageFolder(split, transform), 16, split == "train")
        for split in ("train", "val", "test")
    }
    torch.manual_seed(1)
    nn = torch.nn
    net = nn.Sequential(nn.Conv2d(3, 4, 3), nn.ReLU(), nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(4, 1))
    optimizer = torch.optim.Adam(net.parameters(), 0.03)
    with convoy.train(
        model=net, data=loaders, optimizer=optimizer, loss=nn.BCEWithLogitsLoss(), epochs=8, threads=1, out="run"
    ) as run:
        run.calibrate(**SCREENING)
        decisions = check_interfaces(run, labels, decide, "needs one of their networks")
        check_thresholds_matter(run, list(labels), decisions)
        net.load_state_dict(run.state_dict())
    with torch.no_grad():
        logits = net.eval()(torch.stack([transform(Image.open(file)) for file in labels]))
    assert [["well" if logit > 0 else "ill"] for logit in logits] == decisions
