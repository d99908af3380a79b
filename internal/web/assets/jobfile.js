// Finds and changes the name of the data set in the text of a job file, and leaves the rest as it was typed.
/* oxlint-disable no-unused-vars -- the other scripts call dataNameIn, withDataName */

const dataKey = String.raw`(?<before>^["']?data["']?[ \t]*:|^\s*\{[^]*?["']?\bdata["']?\s*:)`;
const nameValue = String.raw`(?:"[^"\n]*"|'[^'\n]*'|[^\s#,{}][^\n#,{}]*?(?=[ \t]*(?:[#,}]|$)))`;
/** The forms `data: {name: pets}`, `data:` with indented keys, and `data: pets`. */
const dataForms = {
  braces: new RegExp(String.raw`${dataKey}(?<value>\s*\{[^}]*\})`, "m"),
  block: new RegExp(String.raw`${dataKey}(?<value>[ \t]*(?:#.*)?(?:\n[ \t]*(?:#.*)?$)*\n[ \t]+\S.*(?:\n(?:[ \t#].*)?$)*)`, "m"),
  short: new RegExp(String.raw`${dataKey}(?<value>[ \t]*${nameValue}?)`, "m"),
};
const nameEntry = new RegExp(String.raw`((?:^|[{,])\s*["']?name["']?[ \t]*:[ \t]*)(${nameValue})`, "m");
/** The keys that need a folder, each as a line or in braces. */
const folderLines = /\n[ \t]+["']?(?:dir|test_split)["']?[ \t]*:.*/g;
const folderEntries = new RegExp(String.raw`(?<=[{,])\s*["']?(?:dir|test_split)["']?[ \t]*:\s*${nameValue}\s*,?`, "gm");

/** @param {string} text */
function findData(text) {
  for (const [form, pattern] of Object.entries(dataForms)) {
    const match = pattern.exec(text);
    if (match?.groups) return { form, value: match.groups.value, at: match.index + match.groups.before.length };
  }
  return undefined;
}

/** Returns "" if the text names no data set. @param {string} text */
function dataNameIn(text) {
  const data = findData(text);
  const name = data?.form === "short" ? data.value : nameEntry.exec(data?.value ?? "")?.[2];
  return (name ?? "").trim().replace(/^["']|["']$/g, "");
}

/** Names a stored data set, which has no folder. @param {string} text @param {string} name */
function withDataName(text, name) {
  const data = findData(text);
  const quoted = /^[a-z]/.test(name) ? name : JSON.stringify(name); // a digest may look like a number
  if (!data) return `${text.trimEnd()}\ndata: ${quoted}\n`.trimStart();
  let value = data.value.replace(data.form === "block" ? folderLines : folderEntries, "");
  if (data.form === "short") value = " " + quoted;
  else if (nameEntry.test(value)) value = value.replace(nameEntry, (_, key) => key + quoted);
  else if (data.form === "braces") value = value.replace("{", () => `{name: ${quoted}, `);
  else value = value.replace(/^.*/, line => `${line}\n${/\n([ \t]+)[^\s#]/.exec(data.value)?.[1] ?? "  "}name: ${quoted}`);
  if (data.form === "braces") value = value.replace(/,\s*\}$/, "}");
  return text.slice(0, data.at) + value + text.slice(data.at + data.value.length);
}
