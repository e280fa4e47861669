// SPDX-License-Identifier: Apache-2.0
// Rows of a key and its value, as forms hold them: arguments, a policy's definition, properties of a message.
import { exactNumber, parseJson } from "./exact_json.js";
import { number, t } from "./text.js";
import { readNumber, readSize, readTime, writeSize, writeTime } from "./units.js";

/* known: {"max-length": {kind, hint, group, what: "what it does", term: "what the broker calls its value"}}
 *   kind is "number", "size" (bytes), "time" (ms), "text", "yes" (or no), "json" (or else text), or the words to choose from.
 * A row is [key, text] for a known key, and [key, text, type] for one that the reader has typed. */

export const TYPES = [["text", "Text"], ["number", "Number"], ["flag", "Boolean"], ["json", "JSON"]];
export const EXAMPLES = { number: "1,000,000", size: "500 MB", time: "10 min" };
const READERS = { number: readNumber, size: readSize, time: readTime };
const WRITERS = { number, size: writeSize, time: writeTime };

const kindOf = (known, key) => (Object.hasOwn(known, key) ? known[key].kind || "text" : undefined);

// undefined: the text is no value of this type.
export function readTyped(type, text) {
  if (type === "text") return text;
  if (type === "flag") return text === "true";
  if (type === "number") return text.trim() !== "" && Number.isFinite(Number(text)) ? exactNumber(text.trim()) : undefined;
  try {
    return parseJson(text);
  } catch {
    return undefined;
  }
}

// [value] or [undefined, what to type]
function readRow(known, [key, text, type]) {
  const kind = kindOf(known, key);
  if (type) {
    const value = key ? readTyped(type, text) : undefined;
    return [value, value === undefined && (!key ? t("Enter a key") : type === "number" ? t("Enter a number") : t("Enter valid JSON"))];
  }
  if (READERS[kind]) {
    const value = READERS[kind](text);
    return Number.isNaN(value) ? [undefined, t("Enter a number such as {example}", { example: EXAMPLES[kind] })] : [value];
  }
  if (kind === "yes") return [text === "true"];
  if (kind !== "json") return [text];
  return text ? [readTyped("json", text) ?? text] : [undefined, t("Enter a value")];
}

// The rows as the API wants them. Those that are not finished are left out.
export const settingsObject = (known, rows) =>
  Object.fromEntries(rows.map((row) => [row[0], readRow(known, row)[0]]).filter(([, value]) => value !== undefined));

// The first one, as {row, text}; or undefined.
export const settingMistake = (known, rows) => rows
  .map((row, i) => ({ row: i, text: rows.findIndex(([key]) => key === row[0]) < i ? t("Duplicate key") : readRow(known, row)[1] }))
  .find(({ text }) => text);

// The row that a reason of the broker speaks of, or -1.
export function findRefusedRow(known, rows, reason) {
  const quoted = rows.findIndex(([key]) => reason.includes(`'${key}'`) || reason.includes(`"${key}"`));
  if (quoted >= 0) return quoted;
  const words = reason.split(/[^\w-]+/);
  return rows.findIndex(([key]) => words.includes(key) || (known[key]?.term && reason.endsWith(known[key].term)));
}

// What stands in a field and in lists.
export function writeValue(known, key, value) {
  const write = WRITERS[kindOf(known, key)];
  if (write && typeof value === "number") return write(value);
  return typeof value === "string" ? value : JSON.stringify(value);
}

// A value that its key's field could not give back gets a row with a type.
export const settingsRows = (known, object) => Object.entries(object).map(([key, value]) => {
  const kind = kindOf(known, key);
  const row = [key, writeValue(known, key, value)];
  const fits = kind && (!Array.isArray(kind) || kind.includes(value)) && JSON.stringify(readRow(known, row)[0]) === JSON.stringify(value);
  return fits ? row : typeof value === "string" ? [key, value, "text"] : [key, JSON.stringify(value), "json"];
});
