// The server draws the map over the photo: it knows the crop, and reads formats that browsers do
// not. The token stays in its field, so nothing stores it.

const $ = id => document.getElementById(id);
const percent = share => (100 * share).toFixed(1) + " %";

let photo; // the file that the page shows
let asking; // aborts the request that is under way
let named; // the text that names the model

function credentials() {
  const token = $("token").value.trim();
  return token ? { Authorization: "Bearer " + token } : {};
}

const rule = m => `${m.positive_class} above ${percent(m.thresholds[m.classes.indexOf(m.positive_class)])}`;

// nameModel shows which model the server has, and reports whether that has changed.
async function nameModel() {
  const response = await fetch("model", { headers: credentials() });
  if (response.status === 401) askForToken();
  if (!response.ok) return false;
  const m = await response.json(), before = named;
  const state = m.step > 0 && `step ${m.step}, digest ${m.digest.slice(0, 12)}`;
  const [verb, outputs] = m.classes ? ["Classify", `${m.classes.length} classes`] : ["Measure", "regression"];
  document.querySelector("h1").textContent = verb + " a photo";
  document.title = verb + " a photo · Convoy";
  $("model").textContent = named = [m.name, m.network, outputs, m.thresholds && m.positive_class && rule(m), state].filter(Boolean).join(" · ");
  return named !== before;
}

// ask sends the photo. Without a class, the server explains the most probable one.
async function ask(chosen) {
  asking?.abort();
  const { signal } = asking = new AbortController();
  $("problem").textContent = "";
  if (chosen === undefined) {
    $("answer").hidden = true;
    $("unfamiliar").textContent = "";
    $("status").textContent = "Computing…";
  }
  try {
    if (await nameModel()) chosen = undefined; // the list has the classes of another model
    const response = await fetch(chosen === undefined ? "explain" : "explain?index=" + chosen, {
      method: "POST", body: photo, signal,
      headers: { "Content-Type": "application/octet-stream", ...credentials() },
    });
    const answer = await response.json().catch(() => ({ error: `the server answers with status ${response.status}` }));
    if (answer.error) throw new Error(answer.error);
    if (chosen === undefined) list(answer.predictions?.map(classRow) ?? answer.values.map(valueRow));
    show(answer);
  } catch (error) {
    if (signal.aborted) return;
    $("status").textContent = "";
    $("problem").textContent = `${photo.name}: ${error instanceof TypeError ? "the server does not answer" : error.message}`;
  }
}

const classRow = p => ({ ...p, figure: percent(p.score) });
const valueRow = (v, index) => ({ class: index, label: v.name, figure: v.rounded, out_of_range: v.out_of_range });

function list(predictions) {
  $("classes").replaceChildren(...predictions.map(p => {
    const item = $("class").content.cloneNode(true), button = item.querySelector("button");
    button.value = p.class;
    button.onclick = () => ask(p.class);
    item.querySelector(".name").textContent = p.label;
    item.querySelector(".mark").textContent = p.above_threshold ? "✓ above " + percent(p.threshold) : "";
    item.querySelector(".doubt").textContent = p.out_of_range ? "outside the training range" : "";
    item.querySelector(".score").textContent = p.figure;
    Object.assign(item.querySelector("progress"), { value: p.score ?? 0, hidden: p.score === undefined });
    return item;
  }));
  $("status").textContent = `${photo.name}: ${predictions[0].label}, ${predictions[0].figure}`;
}

function show(answer) {
  const { unfamiliar } = answer.predictions?.[0] ?? answer;
  const doubt = answer.values ? "its values may be meaningless" : "it may be none of these classes";
  $("unfamiliar").textContent = unfamiliar ? `Unfamiliar: this photo is unlike the training images, so ${doubt}.` : "";
  for (const button of $("classes").querySelectorAll("button")) button.ariaPressed = button.value == answer.class;
  $("picture").src = answer.picture;
  $("picture").alt = "The photo with the map of " + answer.label;
  $("caption").textContent = `“${answer.label}”: ${answer.legend}.`;
  $("answer").hidden = false;
  $("login").hidden = true;
}

function askForToken() {
  $("login").hidden = false;
  $("token").focus();
}

function take(files) {
  if (files.length === 0) return;
  photo = files[0];
  ask();
}

$("file").onchange = event => {
  take(event.target.files);
  event.target.value = ""; // the same file may be chosen again
};
$("login").onsubmit = event => {
  event.preventDefault();
  if (photo) ask();
  else $("file").focus();
};
addEventListener("paste", event => take(event.clipboardData.files));
addEventListener("dragover", event => {
  event.preventDefault();
  document.body.className = "dragging";
});
addEventListener("dragleave", () => document.body.className = "");
addEventListener("drop", event => {
  event.preventDefault();
  document.body.className = "";
  if (event.dataTransfer.files.length === 0) $("problem").textContent = "That is not a file. Save the photo first, or copy and paste it.";
  take(event.dataTransfer.files);
});

nameModel().catch(() => {}); // a photo shows what is wrong
