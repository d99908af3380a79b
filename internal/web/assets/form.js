// The form for a new job. It never leaves the page before the job is accepted, and keeps the typed text in the
// browser: for this tab, for a tab with a new link, and in the address of another coordinator.
/* oxlint-disable no-unused-vars -- the other scripts call draftWord, holdDraft */

/**
 * @typedef {object} Draft
 * @property {string} text
 * @property {string} id with which a second submission of the same text makes no second job
 * @property {boolean} [sent] the cluster may have the job, but has not answered
 */

const unanswered = "The coordinator has not answered, and your text is kept. Submit it again: if the job has arrived, that opens it.";
let sending = false;

const draftForm = () => /** @type {HTMLFormElement | null} */ (byID("draft"));
const draftText = () => /** @type {HTMLTextAreaElement} */ (byID("file"));
const draftID = () => /** @type {HTMLInputElement} */ (byID("request"));
const draftUpload = () => /** @type {HTMLInputElement} */ (byID("job-upload"));
const draftSets = () => /** @type {HTMLSelectElement} */ (byID("sets"));
const draftKey = () => `draft ${draftForm()?.dataset.user} ${location.search}`;

/** Returns the draft as JSON, or "" if the user has changed nothing. */
function currentDraft() {
  if (!draftForm() || draftText().value === draftText().defaultValue && !sending) return "";
  return JSON.stringify({ text: draftText().value, id: draftID().value, sent: sending });
}

/** Returns the draft as a word for the end of an address, or "". */
const draftWord = () => currentDraft() && "draft=" + encodeURIComponent(currentDraft());

/** Keeps the user from typing while the browser leaves with the draft. */
function holdDraft() {
  if (draftForm()) draftText().readOnly = true;
}

/** @param {string} draft */
function storeDraft(draft) {
  for (const storage of ["sessionStorage", "localStorage"]) remember(storage, draftKey(), draft);
}

/** @returns {Draft | undefined} */
function findDraft() {
  try {
    const carried = decodeURIComponent(/[#,]draft=([^,]*)/.exec(location.hash)?.[1] ?? "");
    const stored = () => remember("sessionStorage", draftKey()) || history.state?.submitted || remember("localStorage", draftKey());
    const draft = JSON.parse(carried || stored());
    return typeof draft.text === "string" ? draft : undefined;
  } catch {
    return undefined; // there is none
  }
}

function restoreDraft() {
  const draft = findDraft();
  if (!draft) return;
  history.replaceState(history.state, "", location.pathname + location.search);
  draftText().value = draft.text;
  draftID().value = draft.id || draftID().value;
  byID("restored")?.toggleAttribute("hidden", draft.text === draftText().defaultValue);
  if (draft.id) storeDraft(currentDraft()); // else it was submitted
  if (draft.sent) refuseDraft(unanswered);
}

/** @param {string} why or "" */
function refuseDraft(why) {
  const notice = /** @type {HTMLElement} */ (byID("refusal"));
  setText(notice, why);
  notice.hidden = !why;
  draftText().ariaInvalid = String(Boolean(why));
  if (why) notice.scrollIntoView({ block: "nearest" });
}

/** Shows what the button will submit, and which data set the text names. It follows each update. */
function showDraft() {
  if (!draftForm()) return;
  const file = draftUpload().files?.[0];
  const button = /** @type {HTMLElement} */ (byID("send"));
  setText(button, sending ? "Submitting…" : file ? `Submit ${file.name}` : "Submit");
  button.ariaDisabled = String(sending);
  const name = dataNameIn(draftText().value);
  const value = [...draftSets().options].some(option => option.value === name) ? name : "";
  if (draftSets().value !== value) draftSets().value = value;
}

/** The last input decides between the text and an uploaded file. */
function draftEdited() {
  draftUpload().value = "";
  storeDraft(currentDraft());
  showDraft();
}

/** Replaces the text so that the browser's Undo brings it back. @param {string} text */
function editDraft(text) {
  const focused = /** @type {HTMLElement | null} */ (document.activeElement);
  draftText().focus();
  draftText().select();
  if (!document.execCommand("insertText", false, text)) draftText().value = text;
  focused?.focus();
  draftEdited();
}

/** @param {HTMLFormElement} form @returns {Promise<string>} why the job was not accepted, or "" */
async function postDraft(form) {
  const body = new FormData(form);
  const text = draftText().value;
  const file = draftUpload().files?.[0];
  if (file && file.size > Number(form.dataset.limit)) return `${file.name} is too large for a job file.`;
  try {
    const answer = await fetch(form.action, { method: "POST", body, headers: { Accept: "text/plain" } });
    if (!answer.ok) return (await answer.text()).trim();
    sending = false;
    storeDraft(file || draftText().value !== text ? currentDraft() : ""); // only the submitted text is no draft
    history.replaceState({ submitted: JSON.stringify({ text }) }, ""); // for the Back button
    location.assign(answer.headers.get("Location") ?? "jobs");
    return "";
  } catch {
    return unanswered;
  }
}

/** @param {HTMLFormElement} form */
async function sendDraft(form) {
  if (sending) return;
  sending = true;
  refuseDraft("");
  showDraft();
  const refusal = await postDraft(form);
  sending = false;
  if (refusal && refusal !== unanswered) draftUpload().value = "";
  refuseDraft(refusal);
  showDraft();
}

addEventListener("DOMContentLoaded", () => {
  const form = draftForm();
  if (!form) return;
  // A page that answers a form without scripts already has the visitor's text.
  if (byID("state")) restoreDraft();
  draftText().addEventListener("input", draftEdited);
  draftUpload().addEventListener("change", showDraft);
  draftSets().addEventListener("change", () => draftSets().value ? editDraft(withDataName(draftText().value, draftSets().value)) : showDraft());
  byID("discard")?.addEventListener("click", () => {
    editDraft(draftText().defaultValue);
    byID("restored")?.setAttribute("hidden", "");
    draftText().focus();
  });
  form.addEventListener("submit", event => {
    event.preventDefault();
    void sendDraft(form);
  });
  showDraft();
});
