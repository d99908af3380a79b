// The switches for dark colours and for the projector. They apply before the first paint.
// A page has all files of this folder in one script.

const root = document.documentElement;
const byID = id => document.getElementById(id);
const systemIsDark = matchMedia("(prefers-color-scheme: dark)");
const isDark = () => root.dataset.theme ? root.dataset.theme === "dark" : systemIsDark.matches;
const isProjector = () => root.classList.contains("projector");

// remember stores a value if there is one, and returns the stored one.
function remember(storage, key, value) {
  try {
    if (value !== undefined) window[storage].setItem(key, value);
    return window[storage].getItem(key) ?? "";
  } catch {
    return value ?? ""; // the browser allows no storage
  }
}

function display({ theme, size }) {
  root.dataset.theme = remember("localStorage", "theme", theme ?? root.dataset.theme);
  root.className = remember("sessionStorage", "size", size ?? (root.className || undefined));
  byID("theme")?.setAttribute("aria-pressed", isDark());
  byID("size")?.setAttribute("aria-pressed", isProjector());
}

// A link may end in #projector,dark. That also takes the switches to another coordinator.
function displayHash() {
  const words = [root.className, root.dataset.theme].filter(Boolean);
  return words.length ? "#" + words : "";
}
const inHash = (...words) => words.find(word => location.hash.split(/[#,]/).includes(word));
display({ theme: inHash("light", "dark"), size: inHash("projector") });
addEventListener("hashchange", ({ oldURL }) => {
  const removed = !location.hash && new URL(oldURL).hash.includes("projector");
  display({ theme: inHash("light", "dark"), size: removed ? "" : inHash("projector") });
});

addEventListener("DOMContentLoaded", () => {
  display({});
  systemIsDark.onchange = () => display({});
  byID("size").onclick = () => display({ size: isProjector() ? "" : "projector" });
  byID("theme").onclick = () => {
    const other = isDark() ? "light" : "dark";
    display({ theme: isDark() === systemIsDark.matches ? other : "" });
  };
});
