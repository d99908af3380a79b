// Remembers the jobs that are ticked for a comparison, also while a filter or another page of the list hides them.

/** @type {Set<string>} */
const tickedJobs = new Set();

/** @param {HTMLFormElement} form */
function followTicks(form) {
  const boxes = () => [...form.elements].filter(control => control instanceof HTMLInputElement);
  const compare = form.querySelector("button");
  // show ticks the boxes that an update has brought back. The button counts the hidden ones too.
  const show = () => {
    for (const box of boxes()) box.checked = tickedJobs.has(box.value);
    const count = tickedJobs.size;
    form.classList.toggle("ticked", count > 0);
    compare?.replaceChildren(count === 1 ? "Open the ticked job" : `Compare the ${count} ticked jobs`);
  };

  const untick = document.createElement("button");
  untick.type = "button";
  untick.textContent = "Untick all";
  untick.addEventListener("click", () => {
    tickedJobs.clear();
    show();
  });
  form.append(" ", untick);
  form.addEventListener("formdata", ({ formData }) => {
    formData.delete("job");
    for (const job of tickedJobs) formData.append("job", job);
  });
  addEventListener("change", ({ target }) => {
    if (!(target instanceof HTMLInputElement) || target.form !== form) return;
    if (target.checked) tickedJobs.add(target.value);
    else tickedJobs.delete(target.value);
    show();
  });
  // A browser restores the boxes of a page to which the user goes back.
  addEventListener("pageshow", () => {
    for (const box of boxes()) if (box.checked) tickedJobs.add(box.value);
    show();
  });
  const main = byID("main");
  if (main) new MutationObserver(show).observe(main, { childList: true, subtree: true });
}

addEventListener("DOMContentLoaded", () => {
  const form = byID("compare");
  if (form instanceof HTMLFormElement) followTicks(form);
});
