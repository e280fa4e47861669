// SPDX-License-Identifier: Apache-2.0
// Fields of forms. A form stands in the page, beside what it changes.
import { Component, h } from "preact";
import { EXAMPLES, TYPES } from "../lib/settings.js";
import { t } from "../lib/text.js";
import { CrossIcon } from "./icons.jsx";

let lastId = 0;

// A field with its name above and, below, a hint or what is wrong with it. width: "" (whole row), "h" (half) or "t" (a third).
// aside: more words behind the name; rows: so many lines of text; offered: names to choose from while typing.
export class Field extends Component {
  constructor(props) {
    super(props);
    this.id = `field-${++lastId}`;
  }

  render({ title, aside, hint, error, width = "", choices, offered, value, onInput, ...rest }) {
    const about = { id: this.id, list: offered && `${this.id}-offered`, "aria-describedby": `${this.id}-hint`, "aria-invalid": error ? "true" : null, ...rest };
    return (
      <div class={width}>
        <label class="lab" for={this.id}>{title}{aside && <span class="quiet"> {aside}</span>}</label>
        {choices ? (
          <select {...about} value={value} onChange={(e) => onInput(e.target.value)}>
            {choices.map((one) => (Array.isArray(one) ? <option value={one[0]}>{one[1]}</option> : <option value={one}>{one}</option>))}
          </select>
        ) : rest.rows ? <textarea {...about} value={value} onInput={(e) => onInput(e.target.value)} spellcheck={false} />
          : <input {...about} value={value} onInput={(e) => onInput(e.target.value)} spellcheck={false} />}
        {offered && <datalist id={`${this.id}-offered`}>{offered.map((name) => <option value={name} />)}</datalist>}
        {(hint || error) && <p class={error ? "hint bad" : "hint"} id={`${this.id}-hint`}>{error || hint}</p>}
      </div>
    );
  }
}

export const Check = ({ title, checked, onChange }) => (
  <label class="check"><input type="checkbox" checked={checked} onChange={(e) => onChange(e.target.checked)} />{title}</label>
);

// The fields of a value whose type the reader chooses. onChange(text, type)
export const typedValue = ({ label, text, type, isWrong, onChange }) => [
  type === "flag" ? (
    <select aria-label={label} value={text} onChange={(e) => onChange(e.target.value, type)}><option value="true">{t("yes")}</option><option value="false">{t("no")}</option></select>
  ) : <input aria-label={label} placeholder={t("Value")} value={text} aria-invalid={isWrong ? "true" : null} onInput={(e) => onChange(e.target.value, type)} spellcheck={false} />,
  <select aria-label={t("Type")} value={type} onChange={({ target: { value } }) => onChange(value === "flag" ? "true" : type === "flag" ? "" : text, value)}>
    {TYPES.map(([one, title]) => <option value={one}>{t(title)}</option>)}
  </select>,
];

const OTHER = "";
const firstValue = ({ kind }) => (Array.isArray(kind) ? kind[0] : kind === "yes" ? "true" : "");
const firstRow = (known, key) => (key === OTHER ? ["", "", "text"] : [key, firstValue(known[key])]);

// One after the other, or below the names of their groups.
function options(keys, known) {
  const groups = [...new Set(keys.map((key) => known[key].group))];
  return groups.map((group) => {
    const own = keys.filter((key) => known[key].group === group).map((key) => <option value={key}>{key}</option>);
    return group ? <optgroup label={t(group)}>{own}</optgroup> : own;
  });
}

function knownRow({ known, offered, takesAny, row: [key, text], isWrong, onChange }) {
  const { kind, hint } = known[key];
  const choices = Array.isArray(kind) ? kind : kind === "yes" ? ["true", "false"] : null;
  const about = { "aria-label": key, "aria-invalid": isWrong ? "true" : null, value: text };
  return [
    <select aria-label={t("Key")} value={key} onChange={(e) => onChange(firstRow(known, e.target.value))}>
      {takesAny && <option value={OTHER}>{t("Custom key…")}</option>}
      {options(offered, known)}
    </select>,
    choices ? <select {...about} onChange={(e) => onChange([key, e.target.value])}>{choices.map((one) => <option value={one}>{one}</option>)}</select>
      : <input {...about} placeholder={hint ? t(hint) : EXAMPLES[kind]} onInput={(e) => onChange([key, e.target.value])} spellcheck={false} />,
  ];
}

const typedRow = ({ row: [key, text, type], isWrong, onChange }) => [
  <input aria-label={t("Key")} placeholder={t("Key")} value={key} onInput={(e) => onChange([e.target.value, text, type])} spellcheck={false} autocapitalize="none" />,
  typedValue({ label: key || t("Value"), text, type, isWrong, onChange: (...value) => onChange([key, ...value]) }),
];

/* Arguments or a policy's definition. `known` and `rows` are those of lib/settings.js. takesAny: other keys can be typed.
 * wrong: {row, text}, or a text about all of them. */
export function Settings({ legend, known, rows, takesAny, wrong, onChange }) {
  const unused = Object.keys(known).filter((key) => !rows.some(([used]) => used === key));
  const add = (key) => () => onChange([...rows, firstRow(known, key)]);
  return (
    <fieldset>
      <legend class="lab">{legend}</legend>
      {rows.map((row, i) => {
        const [key, , type] = row;
        const isWrong = wrong?.row === i;
        const note = isWrong ? wrong.text : !type && known[key].what && t(known[key].what);
        const offered = Object.keys(known).filter((one) => one === key || unused.includes(one));
        return (
          <div class={type ? "kv typed" : "kv"}>
            {(type ? typedRow : knownRow)({ known, offered, takesAny, row, isWrong, onChange: (changed) => onChange(rows.map((old, k) => (k === i ? changed : old))) })}
            <button type="button" class="btn plain" aria-label={t("Remove {key}", { key })} onClick={() => onChange(rows.filter((_, k) => k !== i))}><CrossIcon /></button>
            {note && <p class={isWrong ? "hint bad" : "hint"}>{note}</p>}
          </div>
        );
      })}
      <div class="adders">
        {unused.length > 0 && <button type="button" class="btn link" onClick={add(unused[0])}>{t("Add a setting")}</button>}
        {takesAny && <button type="button" class="btn link" onClick={add(OTHER)}>{t("Custom key")}</button>}
      </div>
      {typeof wrong === "string" && <p class="hint bad" tabIndex="-1" aria-invalid="true">{wrong}</p>}
    </fieldset>
  );
}
