// Downloads a job's model, an export or its report. The server writes the file first, and answers with its link.

async function downloadFile(form, button) {
  const answer = byID("file-answer");
  const show = (text, tone) => {
    const line = document.createElement("p");
    line.textContent = text;
    line.className = tone;
    answer.replaceChildren(line);
  };
  if (answer.ariaBusy === "true") return;
  answer.ariaBusy = "true";
  show(`Preparing the file (${button.textContent})…`, "quiet");
  const query = new URLSearchParams();
  for (const [name, value] of new FormData(form, button)) query.set(name, String(value));
  try {
    const response = await fetch("files?" + query, { method: "POST" });
    const text = await response.text();
    if (!response.ok) return show("There is no file: " + text.trim(), "bad");
    answer.innerHTML = text;
    answer.querySelector("a").click();
  } catch {
    show("There is no file, because the server has not answered. Try again.", "bad");
  } finally {
    answer.ariaBusy = "false";
  }
}

addEventListener("submit", event => {
  if (!event.target.matches("#file-form")) return;
  event.preventDefault();
  downloadFile(event.target, event.submitter);
});
