// Remembers the jobs that are ticked for a comparison, also while a filter or another page of the list hides them.

const tickedJobs = new Set();
const tickBoxes = () => document.querySelectorAll('input[form="compare"]');

// showTicks ticks the boxes that an update has brought back, and counts the hidden ones on the button.
function showTicks() {
  for (const box of tickBoxes()) box.checked = tickedJobs.has(box.value);
  const form = byID("compare");
  const count = tickedJobs.size;
  form.classList.toggle("ticked", count > 0);
  form.firstElementChild.textContent = count === 1 ? "Open the ticked job" : `Compare the ${count} ticked jobs`;
}

addEventListener("DOMContentLoaded", () => {
  const form = byID("compare");
  const untick = document.createElement("button");
  untick.type = "button";
  untick.textContent = "Untick all";
  untick.onclick = () => {
    tickedJobs.clear();
    showTicks();
  };
  form.append(" ", untick);
  form.addEventListener("formdata", ({ formData }) => {
    formData.delete("job");
    for (const job of tickedJobs) formData.append("job", job);
  });
  addEventListener("change", ({ target }) => {
    if (target.form !== form) return;
    if (target.checked) tickedJobs.add(target.value);
    else tickedJobs.delete(target.value);
    showTicks();
  });
  // A browser restores the boxes of a page to which the user goes back.
  addEventListener("pageshow", () => {
    for (const box of tickBoxes()) if (box.checked) tickedJobs.add(box.value);
    showTicks();
  });
  new MutationObserver(showTicks).observe(byID("main"), { childList: true, subtree: true });
});
