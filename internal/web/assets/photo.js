// The view that classifies a visitor's photo. The server renders the answer and draws the map.

let photoFile; // that the view shows
let asking; // aborts the request that is under way

function sayOfPhoto(text, tone) {
  byID("asked").textContent = text;
  byID("asked").className = tone;
}

// askAboutPhoto gets the map of a class, or else that of the most probable one.
async function askAboutPhoto(chosen = "") {
  asking?.abort();
  const { signal } = asking = new AbortController();
  const query = new URLSearchParams({ job: new URLSearchParams(location.search).get("job"), class: chosen });
  sayOfPhoto(`${photoFile.name}: classifying…`, "quiet");
  try {
    if (photoFile.size > byID("upload").dataset.limit) throw new Error("the file is too large: make it smaller");
    const response = await fetch("photo?" + query, { method: "POST", body: photoFile, signal });
    const text = await response.text();
    if (!response.ok) throw new Error(text);
    const fresh = document.createElement("template");
    fresh.innerHTML = text;
    patchChildren(byID("answer"), fresh.content);
    sayOfPhoto(photoFile.name, "");
  } catch (error) {
    if (signal.aborted) return;
    sayOfPhoto(`${photoFile.name}: ${error instanceof TypeError ? "it cannot be sent: is it a file, and is the server running?" : error.message}`, "bad");
  }
}

function takePhoto(files) {
  if (files.length === 0 || !byID("upload") || over) return;
  photoFile = files[0];
  byID("answer").replaceChildren();
  askAboutPhoto();
}

if (root.dataset.view === "photo") {
  addEventListener("change", ({ target }) => {
    if (target.id !== "upload") return;
    takePhoto(target.files);
    target.value = ""; // the same file may be chosen again, for a newer checkpoint
  });
  addEventListener("click", ({ target }) => {
    const button = target.closest("#answer button");
    if (button) askAboutPhoto(button.value);
  });
  addEventListener("paste", event => takePhoto(event.clipboardData.files));
  addEventListener("dragover", event => event.preventDefault());
  addEventListener("drop", event => {
    event.preventDefault();
    if (event.dataTransfer.files.length === 0 && byID("asked")) sayOfPhoto("That is not a file. Save the photo first, or copy and paste it.", "bad");
    takePhoto(event.dataTransfer.files);
  });
}
