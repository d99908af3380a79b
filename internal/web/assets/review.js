// The dialog that enlarges a suspect or a mistake, and corrects its label. Each decision is one request.
// Its result is shown only when the stream brings it, so all tabs show what the table has.

/**
 * A copy of a card's data, because an update may remove the card while the dialog shows it.
 * @typedef {{example: string, title: string, given: string, suggested: string, card: HTMLElement, index: number}} Reviewed
 */

/** @type {Reviewed | undefined} */
let reviewed;
/** @type {{from: number, step: number} | undefined} The dialog waits for the page after or before this one. */
let turning;
/** @type {AbortController | undefined} */
let enlarging;
/** @type {Set<string>} The examples whose last decision was not saved. */
const unsaved = new Set();
let saves = Promise.resolve(); // decisions are sent in their order
let savesUnderWay = 0;

/** @param {string} name */
const reviewPart = name => /** @type {HTMLElement} */ (byID("review-" + name));
const reviewDialog = () => /** @type {HTMLDialogElement} */ (byID("review"));
const reviewCards = () => /** @type {HTMLElement[]} */ ([...document.querySelectorAll("button.enlarge")]);
/** @param {string} numbers */
const classesIn = numbers => numbers.split(" ").filter(Boolean);
const mayDecide = () => byID("class-names") !== null;

/** @param {string | undefined} example @returns {HTMLElement | null} */
const decisionOf = example => document.querySelector(`#decisions [data-example="${example}"]`);

/** The position of this page's cards among all. */
function reviewPage() {
  const list = /** @type {HTMLElement | null} */ (document.querySelector(".samples[data-total]"));
  return { from: Number(list?.dataset.from ?? 0), total: Number(list?.dataset.total ?? reviewCards().length) };
}

/** A screen reader repeats a text that is set again. @param {Element} element @param {string} text */
function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** @param {HTMLElement} badge @param {string} example */
function showVerdict(badge, example) {
  const decision = decisionOf(example);
  const state = unsaved.has(example) ? "failed" : decision?.dataset.state;
  setText(badge, state === "failed" ? "not saved" : decision?.textContent ?? "");
  if (state) badge.dataset.state = state;
  else delete badge.dataset.state;
}

/** Shows the table's decisions on the cards and in the dialog. It follows each update. */
function showReview() {
  if (!byID("review")) return;
  const cards = reviewCards();
  for (const card of cards) showVerdict(/** @type {HTMLElement} */ (card.nextElementSibling), card.dataset.example ?? "");
  if (turning && cards.length > 0 && turning.from !== reviewPage().from) openReview(cards.at(turning.step > 0 ? 0 : -1));
  if (!reviewed) return;
  const { example, suggested } = reviewed;
  const { state, classes } = decisionOf(example)?.dataset ?? {};
  showVerdict(reviewPart("state"), example);
  const pressed = { accept: state === "changed" && classes === suggested, keep: state === "kept", exclude: state === "excluded" };
  for (const [name, is] of Object.entries(pressed)) reviewPart(name).ariaPressed = String(is);
  // Unlike disabled buttons, these keep the focus.
  reviewPart("undo").ariaDisabled = String(state === "open" || state === "restored");
  reviewPart("previous").ariaDisabled = String(!neighbour(-1) && !pageLink(-1));
  reviewPart("next").ariaDisabled = String(!neighbour(1) && !pageLink(1));
  setText(reviewPart("obstacle"), byID("obstacle")?.textContent ?? "");
  reviewPart("obstacle").hidden = !byID("obstacle");
  reviewPart("decide").hidden = !mayDecide() || isChoosing();
}

/** @param {HTMLElement | undefined} card */
function openReview(card) {
  if (!card) return;
  const { example = "", title = "", given = "", givenWords = "", suggested = "", suggestedWords = "" } = card.dataset;
  const index = reviewCards().indexOf(card);
  const { from, total } = reviewPage();
  reviewed = { example, title, given, suggested, card, index };
  turning = undefined;
  closeChooser();
  const texts = {
    place: `Photo ${from + index + 1} of ${total}`, file: title, saving: "", note: "",
    given: givenWords, kept: givenWords, suggested: suggestedWords, accepted: suggestedWords,
  };
  for (const [name, text] of Object.entries(texts)) setText(reviewPart(name), text);
  void enlarge(example, card.querySelector("img")?.src ?? "");
  showReview();
  if (!reviewDialog().open) reviewDialog().showModal();
}

/** @param {string} path @param {string[][]} values @param {RequestInit} options */
async function askAboutExample(path, values, options) {
  const query = new URLSearchParams([["job", new URLSearchParams(location.search).get("job") ?? ""], ...values]);
  const response = await fetch(`${path}?${query}`, options).catch(() => {
    const remedy = ": start it again with `coordinator job web RUN`, and open its new link"; // only for local runs
    throw new Error("the page's server does not answer" + (mayDecide() ? remedy : ""));
  });
  if (!response.ok) throw new Error((await response.text()).trim());
  return response;
}

/** Shows the thumbnail until the large picture has arrived. @param {string} example @param {string} thumbnail */
async function enlarge(example, thumbnail) {
  const image = /** @type {HTMLImageElement} */ (reviewPart("image"));
  image.src = thumbnail;
  enlarging?.abort();
  const { signal } = enlarging = new AbortController();
  try {
    const large = await (await askAboutExample("example", [["example", example]], { signal })).json();
    if (signal.aborted) return;
    image.src = large.image;
    setText(reviewPart("note"), large.note);
  } catch (error) {
    if (!signal.aborted) setText(reviewPart("note"), `This is only the thumbnail: ${/** @type {Error} */ (error).message}`);
  }
}

/** The index of the dialog's card, or -1 if a newer checkpoint no longer has that mistake. */
function reviewedIndex() {
  const cards = reviewCards();
  const own = reviewed ? cards.indexOf(reviewed.card) : -1;
  return own >= 0 ? own : cards.findIndex(card => card.dataset.example === reviewed?.example);
}

/** @param {number} step @returns {HTMLElement | undefined} */
function neighbour(step) {
  const cards = reviewCards();
  const index = reviewedIndex();
  if (index >= 0) return cards[index + step];
  return cards[Math.min(reviewed?.index ?? 0, cards.length) + Math.min(step, 0)];
}

/** @param {number} step @returns {HTMLAnchorElement | null} */
const pageLink = step => document.querySelector(`#suspects a[href][rel="${step > 0 ? "next" : "prev"}"]`);

/** @param {number} step */
function moveReview(step) {
  const link = pageLink(step);
  if (neighbour(step)) openReview(neighbour(step));
  else if (link && !turning) {
    turning = { from: reviewPage().from, step };
    stay(link.href, "pushState");
  }
}

/** @param {"label" | "exclude" | "undo"} decision @param {string[]} classes */
function decide(decision, classes = []) {
  if (!reviewed || !mayDecide()) return;
  const photo = reviewed;
  const values = [["example", photo.example], ["decision", decision], ...classes.map(number => ["class", number])];
  savesUnderWay++;
  setText(reviewPart("saving"), "Saving…");
  saves = saves.then(() => save(photo, values));
}

/** @param {Reviewed} photo @param {string[][]} values */
async function save(photo, values) {
  let failure = "";
  try {
    await askAboutExample("correct", values, { method: "POST" });
    unsaved.delete(photo.example);
  } catch (error) {
    failure = `The decision about ${photo.title} was not saved: ${/** @type {Error} */ (error).message}.`;
    unsaved.add(photo.example);
    if (!reviewDialog().open) openReview(photo.card);
  }
  savesUnderWay--;
  setText(reviewPart("failure"), failure);
  reviewPart("failure").hidden = !failure;
  if (savesUnderWay === 0 && reviewed?.example === photo.example) setText(reviewPart("saving"), failure ? "" : "Saved.");
  showReview();
}

/** @type {Record<string, () => void>} By the names of their buttons. */
const reviewActions = {
  accept: () => decide("label", classesIn(reviewed?.suggested ?? "")),
  keep: () => decide("label", classesIn(reviewed?.given ?? "")),
  exclude: () => decide("exclude"),
  undo: () => decide("undo"),
  change() {
    const classes = decisionOf(reviewed?.example)?.dataset.classes ?? reviewed?.given ?? "";
    if (mayDecide()) openChooser(classesIn(classes), chosen => decide("label", chosen));
  },
  previous: () => moveReview(-1),
  next: () => moveReview(1),
  close: () => reviewDialog().close(),
};

/** Presses the button that has a key as its shortcut. @param {KeyboardEvent} event */
function pressShortcut(event) {
  if (!reviewDialog().open || event.defaultPrevented || isChoosing() || event.ctrlKey || event.metaKey || event.altKey) return;
  const key = /^[ -~]+$/.test(event.key) ? event.key : event.code.replace("Key", ""); // a keyboard may lack Latin letters
  const name = Object.keys(reviewActions).find(action => reviewPart(action).ariaKeyShortcuts?.toLowerCase() === key.toLowerCase());
  if (!name) return;
  event.preventDefault();
  if (!event.repeat || name === "next" || name === "previous") reviewActions[name]();
}

/** Gives the focus to the card that the dialog showed last. */
function leaveReview() {
  if (reviewDialog().open) return; // again
  (reviewCards()[reviewedIndex()] ?? neighbour(1) ?? byID("main"))?.focus();
  enlarging?.abort();
  reviewed = turning = undefined;
}

// The chooser is the list from which a user chooses a class, or several. Typing narrows it. The
// focus stays in the search field, and the arrow keys move a mark.

/** @type {{chosen: Set<string>, done: (classes: string[]) => void} | undefined} */
let choice;

/** @param {string} name */
const chooserPart = name => /** @type {HTMLElement} */ (byID("chooser-" + name));
const chooserFilter = () => /** @type {HTMLInputElement} */ (chooserPart("filter"));
const isChoosing = () => choice !== undefined;
const chooserMode = () => byID("corrections")?.dataset.several === "true" ? chooseMany : chooseOne;
const allClassNames = () => [...document.querySelectorAll("#class-names option")].map(option => option.textContent ?? "");
/** @returns {HTMLElement | null} */
const markedClass = () => chooserPart("list").querySelector(".marked");
/** Searches ignore case and accents. @param {string} text */
const searchable = text => text.normalize("NFD").replace(/\p{M}/gu, "").toLowerCase().trim();

/** @param {string[]} classes the numbers of the photo's classes @param {(classes: string[]) => void} done */
function openChooser(classes, done) {
  choice = { chosen: new Set(classes), done };
  chooserFilter().value = "";
  chooserPart("list").ariaMultiSelectable = String(chooserMode().multiple);
  chooserPart("save").hidden = !chooserMode().multiple;
  byID("chooser")?.removeAttribute("hidden");
  listClasses();
  chooserFilter().focus();
  showReview();
}

function closeChooser() {
  if (!choice) return;
  choice = undefined;
  byID("chooser")?.setAttribute("hidden", "");
  chooserPart("list").replaceChildren();
  showReview();
  reviewPart("change").focus();
}

/** Lists the classes that match the search: an equal name first, then those that begin with it. */
function listClasses() {
  const wanted = searchable(chooserFilter().value);
  /** @type {HTMLElement[][]} */
  const ranks = [[], [], []];
  allClassNames().forEach((name, number) => {
    const at = searchable(name).indexOf(wanted);
    if (at < 0) return;
    const option = Object.assign(document.createElement("div"), { id: `class-${number}`, role: "option", textContent: name });
    option.dataset.number = String(number);
    option.ariaChecked = chooserMode().checked(String(number));
    ranks[searchable(name) === wanted ? 0 : 1 + Math.sign(at)].push(option);
  });
  const list = document.createDocumentFragment();
  for (const option of ranks.flat()) list.append(option);
  chooserPart("list").replaceChildren(list);
  markClass(wanted ? chooserPart("list").firstElementChild : null);
}

/** @param {Element | null} option */
function markClass(option) {
  markedClass()?.removeAttribute("class");
  option?.classList.add("marked");
  option?.scrollIntoView({ block: "nearest" });
  chooserFilter().setAttribute("aria-activedescendant", option?.id ?? "");
  const unknown = "No class has this name. For a new class, first add a photo of it to the data set, and train again.";
  setText(chooserPart("hint"), chooserPart("list").firstChild ? chooserMode().hint(option) : unknown);
}

/** @param {string | undefined} number */
function pickClass(number) {
  if (choice && number !== undefined) chooserMode().pick(number, choice.chosen);
}

/**
 * @typedef {object} ChooserMode
 * @property {boolean} multiple
 * @property {(number: string) => string | null} checked
 * @property {(marked: Element | null) => string} hint
 * @property {(number: string, chosen: Set<string>) => void} pick
 * @property {() => void} enter with an empty search and no mark
 */

/** @type {ChooserMode} */
const chooseOne = {
  multiple: false,
  checked: () => null,
  hint: () => "Click a class, or type its name or use ↑ ↓, and press Enter.",
  pick: number => finishChoice([number]),
  enter() {},
};

/** @type {ChooserMode} */
const chooseMany = {
  multiple: true,
  checked: number => String(choice?.chosen.has(number)),
  hint(marked) {
    const names = allClassNames();
    const chosen = [...choice?.chosen ?? []].map(number => names[Number(number)]).join(", ");
    return `Chosen: ${chosen || "no label"}. ${marked ? "Enter ticks or unticks the marked class." : "Type or use ↑ ↓ to tick classes. Enter saves."}`;
  },
  pick(number, chosen) {
    if (!chosen.delete(number)) chosen.add(number);
    chooserFilter().value = "";
    listClasses();
    byID(`class-${number}`)?.scrollIntoView({ block: "nearest" });
  },
  enter: () => finishChoice(),
};

function finishChoice(classes = [...choice?.chosen ?? []]) {
  choice?.done(classes);
  closeChooser();
}

/** @param {KeyboardEvent} event */
function steerChooser(event) {
  if (!choice || event.isComposing) return;
  const list = chooserPart("list");
  const marked = markedClass();
  if (event.key === "Escape") closeChooser();
  else if (event.target !== chooserFilter()) return;
  else if (event.key === "ArrowDown") markClass(marked?.nextElementSibling ?? list.firstElementChild);
  else if (event.key === "ArrowUp") markClass(marked?.previousElementSibling ?? list.lastElementChild);
  else if (event.key !== "Enter") return;
  else if (marked) pickClass(marked.dataset.number);
  else if (!chooserFilter().value && !event.repeat) chooserMode().enter();
  event.preventDefault();
}

function followChooser() {
  addEventListener("keydown", steerChooser, { capture: true });
  chooserFilter().addEventListener("input", listClasses);
  chooserPart("list").addEventListener("click", ({ target }) => pickClass(/** @type {HTMLElement} */ (target).dataset.number));
  chooserPart("list").addEventListener("focus", () => chooserFilter().focus({ preventScroll: true }));
  chooserPart("save").addEventListener("click", () => finishChoice());
  chooserPart("cancel").addEventListener("click", closeChooser);
}

addEventListener("DOMContentLoaded", () => {
  if (!byID("review")) return;
  for (const [name, action] of Object.entries(reviewActions)) {
    reviewPart(name).addEventListener("click", () => reviewPart(name).ariaDisabled === "true" || action());
  }
  byID("main")?.addEventListener("click", ({ target }) => {
    openReview(reviewCards().find(card => card.contains(/** @type {Node} */ (target))));
  });
  addEventListener("keydown", pressShortcut);
  addEventListener("beforeunload", event => savesUnderWay > 0 && event.preventDefault());
  reviewDialog().addEventListener("close", leaveReview);
  followChooser();
  showReview();
});
