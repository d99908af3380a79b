// The stream of updates. failover.js handles its loss.

const silenceMS = 10000; // after which a server counts as hung
const retryMS = 1500;
let stream, timer, over;
let behind = false; // another window or tab of the page was used later

function say(text, tone) {
  if (byID("state").textContent === text) return;
  byID("state").textContent = text;
  byID("state").className = tone;
}

function disconnect() {
  stream?.close();
  clearTimeout(timer);
}

function later(action, ms) {
  clearTimeout(timer);
  timer = setTimeout(action, ms);
}

function connect() {
  if (over) return;
  disconnect();
  const query = new URLSearchParams(location.search);
  query.set("view", root.dataset.view);
  if (behind && !isProjector()) query.set("behind", "");
  stream = new EventSource("events?" + query);
  stream.onmessage = event => receive(JSON.parse(event.data));
  stream.onerror = broken;
  later(broken, silenceMS);
}

function receive(update) {
  later(broken, silenceMS);
  if (document.title !== update.title) document.title = update.title;
  showParts(update.parts);
  showReadout();
  showReview();
  showDraft();
  noteElsewhere(update.elsewhere ?? []);
  over = update.over;
  if (update.lost && !over) {
    say("○ no leader", "bad");
    void recover("This coordinator reaches no leader.");
    return;
  }
  recovered();
  if (over) freeze("■ over", "quiet");
  else say("● live", "good");
}

// freeze ends the stream, and disables what needs the server. A click would replace the page with an error.
function freeze(state, tone) {
  over = true;
  disconnect();
  say(state, tone);
  for (const link of document.querySelectorAll("a:not(.skip)")) link.removeAttribute("href");
  for (const control of document.querySelectorAll("input, select, form button, #answer button")) control.disabled = true;
}

function broken() {
  disconnect();
  if (over) return;
  say("○ disconnected", "bad");
  void recover("The page's server does not answer.");
  later(connect, retryMS);
}

// stay shows this view with another query, without loading the page again.
function stay(query, how) {
  history[how](null, "", query);
  connect();
}

function applyForm(form) {
  const query = new URLSearchParams(location.search);
  for (const [name, value] of new FormData(form)) {
    if (value) query.set(name, value);
    else query.delete(name);
  }
  stay("?" + query, form.matches("[data-eager]") ? "replaceState" : "pushState");
}

function followControls() {
  addEventListener("change", ({ target }) => {
    if (target.form?.matches("[data-eager]")) applyForm(target.form);
  });
  addEventListener("submit", event => {
    if (!event.target.matches("[data-stay]")) return;
    event.preventDefault();
    applyForm(event.target);
  });
  addEventListener("click", event => {
    const link = event.target.closest("a[data-stay][href]");
    if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    stay(link.href, "pushState");
    const section = link.closest("section");
    if (section.getBoundingClientRect().top < 0) section.scrollIntoView();
  });
  addEventListener("popstate", () => {
    for (const form of document.querySelectorAll("form[data-stay]")) form.reset();
    connect();
  });
}

// Windows that are behind ask for fewer updates, because this computer may be training too.
// Hidden ones give up their stream, because a browser has only six connections to a host.
// The tab that was used last keeps it even if it is hidden, and so gets the end of a run.
function followVisibility() {
  const tabs = new BroadcastChannel("convoy");
  tabs.onmessage = () => {
    behind = true;
    if (document.hidden) disconnect();
    else connect();
  };
  const wake = () => {
    if (document.hidden) return behind && disconnect();
    behind = false;
    tabs.postMessage("visible");
    connect();
  };
  document.addEventListener("visibilitychange", wake);
  addEventListener("focus", () => behind && wake());
  addEventListener("pageshow", wake);
  addEventListener("pagehide", disconnect);
  // Firefox breaks the stream of a page that is left. That is no reason to move.
  addEventListener("beforeunload", () => {
    disconnect();
    later(connect, silenceMS);
  });
}

addEventListener("DOMContentLoaded", () => {
  if (!byID("state")) return;
  noteElsewhere(root.dataset.elsewhere.split(" ").filter(Boolean));
  followControls();
  followVisibility();
});
