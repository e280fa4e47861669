// SPDX-License-Identifier: Apache-2.0
// Names that the reader chooses, with values that have a type: headers of a message, arguments of a binding.
import { h } from "preact";
import { readTyped } from "../lib/settings.js";
import { t } from "../lib/text.js";
import { typedValue } from "./form.jsx";
import { CrossIcon } from "./icons.jsx";

const EMPTY = ["", "text", ""];

const valueOf = ([, kind, text]) => readTyped(kind, text);
const isWrong = (row) => Boolean(row[0]) && valueOf(row) === undefined;

// The rows as the API wants them; null: one is wrong, and marked.
export const pairsObject = (rows) =>
  rows.some(isWrong) ? null : Object.fromEntries(rows.filter(([name]) => name).map((row) => [row[0], valueOf(row)]));

// rows: [[name, kind, text], ...]. An empty row for the next one always follows.
export function Pairs({ legend, rows, onChange }) {
  const change = (i, changed) => {
    const all = [...rows, EMPTY].map((row, k) => (k === i ? changed : row));
    onChange(all.filter((row, k) => k < rows.length || row.some((cell, j) => cell !== EMPTY[j])));
  };
  return (
    <fieldset>
      <legend class="lab">{legend}</legend>
      {[...rows, EMPTY].map((row, i) => {
        const [name, kind, text] = row;
        const label = name ? t("Value of {name}", { name }) : t("Value");
        return (
          <div class="kv typed" key={i}>
            <input aria-label={t("Name")} placeholder={t("Name")} value={name} onInput={(e) => change(i, [e.target.value, kind, text])} spellcheck={false} />
            {typedValue({ label, text, type: kind, isWrong: isWrong(row), onChange: (typed, type) => change(i, [name, type, typed]) })}
            {i < rows.length && <button type="button" class="btn plain" aria-label={t("Remove {key}", { key: name })} onClick={() => onChange(rows.filter((_, k) => k !== i))}><CrossIcon /></button>}
          </div>
        );
      })}
    </fieldset>
  );
}
