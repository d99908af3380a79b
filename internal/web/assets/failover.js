// What a page does without its stream: it moves to another coordinator, or says why it cannot.
/* oxlint-disable no-unused-vars -- the other scripts call noteElsewhere, recover, recovered */

const quietMS = 2500; // for which an outage may last before the page explains it

/** @type {{bases: string[], worker: Worker} | undefined} The other coordinators, and the worker that may ask them. */
let prober;
/** @type {string | undefined} The coordinators of the newest worker, which may still be loading. */
let proberFor;
let recovering = false;
let currentAt = new Date(); // of the last update
/** @type {number | undefined} */
let outageSince;

/** @param {string} name */
const connectionPart = name => /** @type {HTMLElement} */ (byID("connection" + name));

/** Starts a worker if the coordinators have changed. The old one serves until then. @param {string[]} bases */
function noteElsewhere(bases) {
  if (proberFor === bases.join(" ")) return;
  const wanted = proberFor = bases.join(" ");
  const worker = new Worker("probe.js");
  worker.addEventListener("error", () => (proberFor = undefined)); // the next update tries again
  worker.addEventListener("message", () => {
    if (proberFor !== wanted) return worker.terminate();
    if (!recovering) prober?.worker.terminate();
    prober = { bases, worker };
    root.dataset.elsewhere = wanted;
  });
}

/** @returns {Promise<{base?: string, refusal?: string}>} A coordinator to move to, or why the link is refused. */
function probeCoordinators() {
  if (!prober) return Promise.resolve({});
  const { port1, port2 } = new MessageChannel();
  prober.worker.postMessage(prober.bases, [port2]);
  port1.start();
  return new Promise(resolve => port1.addEventListener("message", ({ data }) => resolve(data)));
}

/** The address of this view at another coordinator. @param {string} base */
function addressAt(base) {
  const words = [displayHash().slice(1), draftWord()].filter(Boolean);
  return base + root.dataset.view + location.search + (words.length > 0 ? "#" + words.join(",") : "");
}

/** Is called after each update that is current. */
function recovered() {
  currentAt = new Date();
  outageSince = undefined;
  connectionPart("").hidden = true;
}

/** Is called again and again while the page gets no current updates. @param {string} cause */
async function recover(cause) {
  outageSince ??= Date.now();
  if (Date.now() - outageSince > quietMS) explainOutage(cause);
  if (recovering) return;
  recovering = true;
  const { base, refusal } = await probeCoordinators();
  if (base && outageSince !== undefined) {
    holdDraft();
    return location.replace(addressAt(base));
  }
  recovering = false;
  if (refusal) {
    freeze("■ link refused", "bad");
    showConnection("This link no longer works.", refusal, []);
  }
}

/** A browser lets no script reach a coordinator whose certificate the user has yet to accept. @param {string} cause */
function explainOutage(cause) {
  const bases = prober?.bases ?? [];
  const others = " No other coordinator answers it either. If they have self-signed certificates, open one and accept its certificate:";
  showConnection(cause, "The page keeps trying." + (bases.length > 0 ? others : ""), bases);
}

/** @param {string} cause @param {string} advice @param {string[]} bases */
function showConnection(cause, advice, bases) {
  const draft = " Your text is kept in this browser, and the form will show it again.";
  setText(connectionPart("-cause"), cause);
  setText(connectionPart("-age"), `The page shows the state of ${currentAt.toLocaleString()}.` + (draftWord() ? draft : ""));
  setText(connectionPart("-advice"), advice.trim());
  const links = document.createDocumentFragment();
  for (const base of bases) {
    const link = Object.assign(document.createElement("a"), { href: addressAt(base), textContent: new URL(base).host });
    link.dataset.base = base;
    links.appendChild(document.createElement("li")).append(link);
  }
  patchChildren(connectionPart("-links"), links);
  connectionPart("").hidden = false;
}

// The user may have typed since the link was made.
addEventListener("click", ({ target }) => {
  if (target instanceof HTMLAnchorElement && target.dataset.base) target.href = addressAt(target.dataset.base);
});
