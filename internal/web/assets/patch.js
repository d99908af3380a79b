// Changes the page in place, which keeps focus, typed text, ticks, open dialogs and scrolling.

const shownParts = []; // a new stream repeats them

function showParts(parts) {
  const main = byID("main");
  const focused = document.activeElement;
  parts.forEach((html, i) => {
    if (html === null || html === shownParts[i]) return;
    shownParts[i] = html;
    const fresh = document.createElement("template");
    fresh.innerHTML = html;
    patchChildren(main.children[i] ?? main.appendChild(document.createElement("div")), fresh.content);
  });
  shownParts.length = parts.length;
  while (main.children.length > parts.length) main.lastChild.remove();
  if (document.activeElement !== focused) focused?.focus({ preventScroll: true }); // its row has moved
}

// Nodes correspond by their IDs, and those without one by their order among their kind.
const kindOf = node => node.nodeName + "#" + (node.getAttribute?.("id") ?? "");

function patchChildren(parent, fresh) {
  const unused = Map.groupBy(parent.childNodes, kindOf);
  const pairs = [...fresh.childNodes].map(want => [unused.get(kindOf(want))?.shift(), want]);
  for (const node of [...unused.values()].flat()) node.remove();
  let next = parent.firstChild;
  for (const [have, want] of pairs) {
    // Text gives way to elements, because an element that moves loses its state.
    while (have instanceof Element && next instanceof Text) {
      next = next.nextSibling;
      next.previousSibling.remove();
    }
    if (have === next) next = next.nextSibling;
    else parent.insertBefore(have ?? want, next);
    if (have && !have.isEqualNode(want)) patch(have, want);
  }
}

function patch(have, want) {
  if (!(have instanceof Element)) {
    have.nodeValue = want.nodeValue;
    return;
  }
  if (have.hasAttribute("data-own")) return; // a script fills it
  for (const name of have.getAttributeNames()) {
    if (!want.hasAttribute(name)) have.removeAttribute(name);
  }
  for (const { name, value } of want.attributes) {
    if (have.getAttribute(name) !== value) have.setAttribute(name, value);
  }
  patchChildren(have, want);
}
