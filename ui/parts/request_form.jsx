// SPDX-License-Identifier: Apache-2.0
// A form that is one request: what is typed, what is missing, and what the broker refuses, each under its field.
import { Component, h } from "preact";
import { findRefusedRow, settingMistake } from "../lib/settings.js";
import { state } from "../lib/store.js";
import { t } from "../lib/text.js";
import { Dialog } from "./dialog.jsx";
import { Check, Field, Settings } from "./form.jsx";
import { tell } from "./tray.jsx";

const same = (a, b) => JSON.stringify(a) === JSON.stringify(b);
const tidy = (reason) => reason.replace(/^Validation failed\s*/, "").trim();
// The field that the broker's reason names; "": none. Where it only says which object is meant, it names none.
function fieldOf(reason, names) {
  const words = reason.replace(/ (?:in|for) (?:vhost|queue|exchange) '.*/s, "");
  return names.find((name) => new RegExp(`(^|[^\\w-])${name.replace(/[-_]/g, ".")}([^\\w-]|$)`, "i").test(words)) || "";
}

// What is typed must fit a short string of AMQP.
export const tooLong = (values, ...names) => Object.fromEntries(names
  .filter((name) => new TextEncoder().encode(values[name] || "").length > 255).map((name) => [name, t("Use at most 255 bytes")]));

// The virtual host that a form starts with: the one that the page shows, else "/", else the first.
export const firstVhost = (vhosts) => state.vhost || (vhosts.find(({ name }) => name === "/") || vhosts[0] || {}).name;

const nameIsTaken = ({ name }) => ({ name: t("{name} already exists. Choose another name, or edit it on its own page.", { name }) });

/* Props:
 *   start       the fields' values at first, by name. Other ones take their place while nobody has typed
 *   needs       {name: "Enter a name"}: what is said when it is empty
 *   check(values)  more mistakes: {name: "what to type"}
 *   send(values)   the request; what it refuses is shown
 *   done(values, answer)   what the tray then says
 *   button, loss   the words of the main button; `loss`, or loss(values): what cannot be undone, in red
 *   isOneOfMany    its button is not the main one of the view
 *   blamed      the field that a refusal is about when it names none
 *   exists(values)  the mistakes to show when `create` finds the object there
 *   explain(refusal, values)  the mistakes that a refusal means, or nothing
 *   kind        more classes
 *   isNew       the fields are emptied when it is sent
 *   onInput(values), onDone(values)
 *   onCancel()  with it the form is a Dialog
 * Inside stand `Entry` and `Tick`, or anything that takes `form` from the context: form.state has values and wrong. */
export class RequestForm extends Component {
  constructor(props) {
    super(props);
    this.state = { values: props.start || {}, wrong: {} };
    this.settings = new Map(); // the known keys of each SettingsEntry, by its name
    this.submit = this.submit.bind(this);
  }

  getChildContext() {
    return { form: this };
  }

  componentWillReceiveProps({ start }) {
    if (!this.isTouched && !same(start, this.props.start)) this.setState({ values: start || {}, wrong: {} });
  }

  // `more`: values of other fields that follow from it.
  change(name, value, more) {
    const values = { ...this.state.values, [name]: value, ...more };
    this.isTouched = true;
    this.setState({ values, wrong: { ...this.state.wrong, [name]: null, "": null } });
    if (this.props.onInput) this.props.onInput(values);
  }

  findMistakes(values) {
    const { needs = {}, check } = this.props;
    const missing = Object.entries(needs).filter(([name]) => !String(values[name] || "").trim());
    const settings = [...this.settings].map(([name, known]) => [name, settingMistake(known, values[name])]).filter(([, wrong]) => wrong);
    return { ...Object.fromEntries([...missing, ...settings]), ...(check ? check(values) : {}) };
  }

  blame(wrong) {
    this.setState({ wrong }, () => {
      const first = this.base.querySelector('[aria-invalid="true"]');
      if (first) first.focus();
      else if (!wrong[""]) this.setState({ wrong: { "": Object.values(wrong).map((one) => one.text || one).join(" ") } }); // its field is not shown
    });
  }

  // The mistakes that a refusal means.
  readRefusal(refusal, values) {
    const { exists = nameIsTaken, explain, blamed = "" } = this.props;
    const text = tidy(refusal.message);
    const explained = refusal.status === 412 && /exists/.test(text) ? exists(values) : explain && explain(refusal, values);
    if (explained) return explained;
    for (const name of this.settings.keys()) {
      const row = findRefusedRow(this.settings.get(name), values[name], text);
      if (row >= 0) return { [name]: { row, text } };
    }
    return { [fieldOf(text, Object.keys(values)) || blamed]: text };
  }

  async submit(event) {
    event.preventDefault();
    const { send, done, onDone, isNew, start } = this.props;
    const { values } = this.state;
    const wrong = this.findMistakes(values);
    if (this.isBusy || Object.keys(wrong).length) {
      this.blame(wrong);
      return;
    }
    this.isBusy = true;
    try {
      const answer = await send(values);
      this.isTouched = false;
      this.setState({ values: isNew ? start || {} : values, wrong: {} });
      if (done) tell(done(values, answer));
      if (onDone) onDone(values);
    } catch (refusal) {
      this.blame(this.readRefusal(refusal, values));
    }
    this.isBusy = false;
  }

  render({ button, loss, isOneOfMany, onCancel, kind: more = "", children }, { values, wrong }) {
    const cost = typeof loss === "function" ? loss(values) : loss;
    const kind = cost ? "danger" : isOneOfMany ? "" : "main";
    return (
      <Dialog class={`form ${more}`} onSubmit={this.submit} onClose={onCancel} noValidate autocomplete="off">
        {children}
        <div class="bar">
          <button class={`btn ${kind}`}>{cost || button}</button>
          {onCancel && <button type="button" class="btn plain" onClick={onCancel}>{t("Cancel")}</button>}
          <p class="hint bad" role="alert">{wrong[""]}</p>
        </div>
      </Dialog>
    );
  }
}

// A Field of the form that it stands in.
export const Entry = ({ name, ...rest }, { form }) => (
  <Field value={form.state.values[name] === undefined ? "" : form.state.values[name]} error={form.state.wrong[name]}
    onInput={(value) => form.change(name, value)} autocapitalize="none" {...rest} />
);

// Rows of keys and values. The form checks them, and puts what the broker refuses under its row.
export function SettingsEntry({ name, ...rest }, { form }) {
  form.settings.set(name, rest.known);
  return <Settings rows={form.state.values[name]} wrong={form.state.wrong[name]} onChange={(rows) => form.change(name, rows)} {...rest} />;
}

export const Tick = ({ name, title }, { form }) => (
  <Check title={title} checked={Boolean(form.state.values[name])} onChange={(isOn) => form.change(name, isOn)} />
);
