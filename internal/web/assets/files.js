// Downloads a job's model, an export or its report. The server writes the file first, and answers with its link.

/**
 * @param {HTMLFormElement} form
 * @param {HTMLElement} button
 */
async function downloadFile(form, button) {
  const answer = byID("file-answer");
  if (!answer || answer.ariaBusy === "true") return;
  /** @type {(text: string, tone: string) => void} */
  const show = (text, tone) => {
    const line = document.createElement("p");
    line.textContent = text;
    line.className = tone;
    answer.replaceChildren(line);
  };
  answer.ariaBusy = "true";
  show(`Preparing the file (${button.textContent})…`, "quiet");
  const query = new URLSearchParams();
  new FormData(form, button).forEach((value, name) => query.set(name, String(value)));
  try {
    const response = await fetch("files?" + query, { method: "POST" });
    const text = await response.text();
    if (!response.ok) return show("There is no file: " + text.trim(), "bad");
    answer.innerHTML = text;
    answer.querySelector("a")?.click();
  } catch {
    show("There is no file, because the server has not answered. Try again.", "bad");
  } finally {
    answer.ariaBusy = "false";
  }
}

addEventListener("submit", event => {
  const { target, submitter } = event;
  if (!(target instanceof HTMLFormElement) || target.id !== "file-form" || !submitter) return;
  event.preventDefault();
  downloadFile(target, submitter);
});
