// SPDX-License-Identifier: Apache-2.0
// Small pieces that most views are made of.
import { Component, h } from "preact";
import { focusBehind } from "../lib/focus.js";
import { number, rate } from "../lib/format.js";
import { mayDeclare } from "../lib/rights.js";
import { t } from "../lib/text.js";
import { SearchIcon } from "./icons.jsx";

let lastId = 0;

export class Section extends Component {
  constructor(props) {
    super(props);
    this.id = `section-${++lastId}`;
  }

  render({ title, aside, end, children }) {
    return (
      <section aria-labelledby={this.id}>
        <div class="sec"><h2 id={this.id}>{title}</h2>{aside && <span class="quiet">{aside}</span>}{end && <div class="end">{end}</div>}</div>
        {children}
      </section>
    );
  }
}

const LONG_LIST = 10;

// It stands just before a list, and shows only while the keyboard is on it.
export const SkipList = ({ count }) => count > LONG_LIST && (
  <button type="button" class="skip-list" onClick={({ target }) => focusBehind(target.nextElementSibling)}>{t("Skip the list")}</button>
);

// Zeros are lighter: what is there stands out.
export const Count = ({ value }) => (value ? number(value) : <span class="zero">0</span>);
export const Rate = ({ value }) => (value >= 0.05 ? rate(value) : <span class="zero">0</span>);

// rows: [[title, value, unit], ...]; a null row is left out.
export const Facts = ({ rows }) => (
  <dl class="facts">
    {rows.filter(Boolean).map(([title, value, unit]) => (
      <div><dt>{title}</dt><dd>{value}{unit && <small> {unit}</small>}</dd></div>
    ))}
  </dl>
);

// One of several: choices are [[value, title], ...].
export const Choice = ({ label, choices, value, onChange }) => (
  <div class="seg" role="group" aria-label={label}>
    {choices.map(([one, title]) => (
      <button type="button" aria-pressed={String(one === value)} onClick={() => onChange(one)}>{title}</button>
    ))}
  </div>
);

// "/" puts the cursor here (lib/keys.js).
export const Search = ({ label, value, onInput }) => (
  <div class="field grow">
    <SearchIcon />
    <input type="search" placeholder={label} aria-label={label} value={value || ""} onInput={(e) => onInput(e.target.value)} spellcheck={false} />
  </div>
);

// Buttons that a user's permissions turn off stay where they are; this says why. actions: [[is it allowed, title], ...]
export function Lacks({ actions }) {
  const lacking = actions.filter(([isAllowed]) => !isAllowed).map(([, title]) => title);
  return lacking.length > 0 && <p class="quiet">{t("Your permissions do not allow: {what}.", { what: lacking.join(", ") })}</p>;
}

// The main button of a list of queues or exchanges.
export const AddButton = ({ title, onClick }) => (
  <div class="lacks">
    {!mayDeclare() && <span class="quiet">{t("You do not have permission to add any.")}</span>}
    <button class="btn main" disabled={!mayDeclare()} onClick={onClick}>{title}</button>
  </div>
);

// In place of an object that is not there. children: says so
export const Missing = ({ list, title, name, children }) => (
  <div>
    <p class="crumb"><a href={list}>{title}</a></p>
    <div class="obj"><h1>{name}</h1></div>
    <p class="quiet">{children}</p>
  </div>
);

export const Chip = ({ kind = "", children }) => <span class={`chip ${kind}`}>{children}</span>;

// A bar is room used up; its right end is where the broker acts.
export const Bar = ({ part, kind = "", name = "" }) => (
  <svg class={name} viewBox="0 0 100 6" preserveAspectRatio="none" aria-hidden="true">
    <rect width="100" height="6" /><rect class={`use ${kind}`} width={Math.min(100, 100 * (part || 0))} height="6" />
  </svg>
);

const TAIL = 14; // letters

// To an object with a name. Where that does not fit it is cut in the middle: long names are often alike but for their ends.
export function NameLink({ href, name }) {
  const letters = [...name]; // an emoji is two of a string's units
  if (letters.length < 2 * TAIL) return <a href={href}>{name}</a>;
  return <a class="cut" href={href} aria-label={name} title={name}><span>{letters.slice(0, -TAIL).join("")}</span>{letters.slice(-TAIL).join("")}</a>;
}

export const address = ({ peer_host: host, peer_port: port }) => (port ? `${host}:${port}` : t("this broker"));

// What a client calls itself: the name of its connection, or its MQTT client id.
export const clientName = (connection) => connection.user_provided_name || connection.client_id;

// To a connection: what the client calls it says more than where it comes from.
export const ClientLink = ({ connection, href, end = "" }) => {
  const name = clientName(connection);
  return <a href={href}>{name || address(connection)}{end}{name && <span class="quiet"> {address(connection)}</span>}</a>;
};

export const yesNo = (value) => (value ? t("yes") : t("no"));
