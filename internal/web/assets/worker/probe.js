// The web worker that asks coordinators whether they would serve the page. probe.go says why it is a worker.

const probeMS = 5000;

/** Rejects unless the coordinator accepts or refuses the link. @param {string} base */
async function probe(base) {
  const answer = await fetch(base + "alive", { signal: AbortSignal.timeout(probeMS) });
  const isOurs = answer.headers.get("Content-Type")?.startsWith("text/plain"); // a proxy may refuse for its own reasons
  if (answer.status === 403 && isOurs) return { refusal: await answer.text() };
  if (answer.ok) return { base };
  throw new Error(answer.statusText);
}

/** Prefers a coordinator that accepts the link, because one that has lost its data refuses all. @param {string[]} bases */
async function probeAll(bases) {
  const own = probe("./");
  const others = bases.map(probe);
  const answers = Promise.allSettled([own, ...others]);
  const accepting = others.map(async other => (await other).base ?? Promise.reject(new Error("refused")));
  const base = await Promise.any(accepting).catch(() => undefined);
  if (base) return { base };
  const refusals = (await answers).map(answer => answer.status === "fulfilled" ? answer.value.refusal : undefined);
  const acceptedHere = await own.then(answer => answer.base, () => undefined);
  return { refusal: acceptedHere ? undefined : refusals.find(Boolean) };
}

addEventListener("message", async ({ data, ports }) => ports[0].postMessage(await probeAll(data), []));
postMessage("ready", {});
