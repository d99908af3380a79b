// patch changes nodes in place, which keeps focus, ticked boxes and open details.
function patch(old, fresh) {
  const wanted = [...fresh.childNodes];
  for (const node of [...old.children]) if (node.id && !wanted.some(w => w.id === node.id)) node.remove();
  wanted.forEach((want, i) => {
    const have = old.childNodes[i];
    if (!have || have.id !== want.id) old.insertBefore(want, have ?? null);
    else if (have.isEqualNode(want)) return;
    else if (have.nodeName !== want.nodeName || !want.attributes) have.replaceWith(want);
    else {
      for (const name of have.getAttributeNames()) if (name !== "open" && !want.hasAttribute(name)) have.removeAttribute(name);
      for (const a of want.attributes) have.setAttribute(a.name, a.value);
      patch(have, want);
    }
  });
  while (old.childNodes.length > wanted.length) old.lastChild.remove();
}

// Hidden tabs disconnect, because a browser allows only six connections to a host.
let events;
function connect() {
  events?.close();
  if (document.hidden) return;
  const state = document.getElementById("state");
  events = new EventSource("events" + location.search);
  events.onopen = () => state.textContent = "● live";
  events.onerror = () => state.textContent = "○ disconnected";
  events.onmessage = event => {
    const fresh = document.createElement("template");
    fresh.innerHTML = JSON.parse(event.data);
    patch(document.querySelector("main"), fresh.content);
  };
}
document.addEventListener("visibilitychange", connect);
connect();
