// The values of a chart at the pointer, or at a place that the arrow keys move.

let reading = null; // {chart, x}, with x in percent of the chart's width

const pairsIn = (line, name) => line.getAttribute(name).split(" ").map(pair => pair.split(",").map(Number));

function readAt(chart, x) {
  reading = chart && { chart, x };
  showReadout();
}

function showReadout() {
  const box = byID("readout");
  if (!box || box.hidden && !reading) return;
  for (const dot of document.querySelectorAll(".cursor")) dot.remove();
  box.hidden = !reading?.chart.isConnected;
  if (box.hidden) return;
  box.replaceChildren(...[...reading.chart.querySelectorAll("polyline")].map(readLine));
  const area = reading.chart.getBoundingClientRect();
  const left = area.left + area.width * reading.x / 100 - box.offsetWidth / 2;
  box.style.left = Math.max(4, Math.min(left, root.clientWidth - box.offsetWidth - 4)) + "px";
  box.style.top = `calc(${scrollY + area.bottom}px + 1.6rem)`;
}

// readLine marks the nearest point of a line, and returns the row that describes it.
function readLine(line) {
  const { chart, x } = reading;
  const places = pairsIn(line, "points");
  const distances = places.map(place => Math.abs(place[0] - x));
  const nearest = distances.indexOf(Math.min(...distances));

  const dot = chart.appendChild(document.createElementNS(chart.namespaceURI, "circle"));
  dot.setAttribute("class", "cursor run" + line.dataset.run);
  dot.setAttribute("cx", places[nearest][0] + "%");
  dot.setAttribute("cy", places[nearest][1] + "%");
  dot.setAttribute("r", ".35em");

  const [at, value] = pairsIn(line, "data-values")[nearest];
  const axis = chart.nextElementSibling.textContent;
  const where = { seconds: at.toFixed(1) + " s", epoch: "epoch " + +at.toFixed(1) }[axis] ?? "step " + Math.round(at);
  const run = document.querySelector(".legend").children[line.dataset.run];
  const row = document.createElement("div");
  const number = Object.assign(document.createElement("b"), { textContent: value });
  row.append(run.firstChild.cloneNode(true), " ", number, ` at ${where} ·${run.textContent}`);
  return row;
}

for (const type of ["pointermove", "pointerdown"]) {
  addEventListener(type, event => {
    const chart = event.target.closest?.(".chart");
    const area = chart?.getBoundingClientRect();
    readAt(chart, area && 100 * (event.clientX - area.left) / area.width);
  });
}

addEventListener("keydown", event => {
  const chart = event.target.closest?.(".chart");
  if (!chart || event.altKey || !["ArrowLeft", "ArrowRight"].includes(event.key)) return readAt(null);
  event.preventDefault();
  const lines = [...chart.querySelectorAll("polyline")];
  const all = lines.flatMap(line => pairsIn(line, "points").map(place => place[0])).sort((a, b) => a - b);
  const from = reading?.chart === chart ? reading.x : NaN;
  if (event.key === "ArrowRight") readAt(chart, all.find(x => x > from) ?? all[0]);
  else readAt(chart, all.findLast(x => x < from) ?? all.at(-1));
});
