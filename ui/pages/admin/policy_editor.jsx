// SPDX-License-Identifier: Apache-2.0
// A policy that is changed or made, beside the queues that it matches and what they lose by it.
import { Component, h } from "preact";
import { ask, create, path, put, remove } from "../../lib/api.js";
import { keysOf } from "../../lib/policy_keys.js";
import { settingsObject, settingsRows } from "../../lib/settings.js";
import { state } from "../../lib/store.js";
import { t } from "../../lib/text.js";
import { readNumber } from "../../lib/units.js";
import { Section } from "../../parts/basics.jsx";
import { Danger } from "../../parts/danger.jsx";
import { Entry, RequestForm, SettingsEntry } from "../../parts/request_form.jsx";
import { act } from "../../parts/tray.jsx";
import { Matches } from "./policy_matches.jsx";

const TYPING_MS = 150;
const PERIOD_MS = 5000;
const APPLIES_TO = [["queues", "Queues"], ["classic_queues", "Classic queues"], ["quorum_queues", "Quorum queues"], ["streams", "Streams"], ["exchanges", "Exchanges"], ["all", "Exchanges and queues"]];
// What the broker calls a policy that has no name yet; no real one has it.
const NAMELESS = "\u2026";

// What was typed as the API takes it; rows that are not finished are left out.
const read = (kind, { pattern, priority, definition, ...values }) => (
  { pattern, "apply-to": values["apply-to"], priority: readNumber(priority) || 0, definition: settingsObject(keysOf(kind), definition) }
);

const check = ({ priority, definition }) => ({
  ...(Number.isNaN(readNumber(String(priority))) && { priority: t("Enter a number") }),
  ...(!definition.length && { definition: t("A policy needs at least one key") }),
});

const explain = ({ message }) => /regular expression/.test(message) && { pattern: message };

const SAVING = {
  unknown: () => t("Save and drop an unknown number of messages"),
  counted: (n) => t("Save and drop {n} {n:message|messages}", { n }),
  oldest: () => t("Save and drop the oldest messages"),
};
const DELETING = {
  unknown: () => t("Delete and drop an unknown number of messages"),
  counted: (n) => t("Delete and drop {n} {n:message|messages}", { n }),
  oldest: () => t("Delete and drop the oldest messages"),
};

// The words of the button when messages are lost for good.
function tellLoss(answer, words = SAVING) {
  if (!answer) return null;
  const lost = answer.matches.filter((match) => match.messages_dropped !== 0 && match.type === "queue" && match.dead_letter_exchange === null);
  if (lost.some((match) => match.messages === null)) return words.unknown();
  const isKnown = lost.every((match) => match.messages_dropped !== null) && answer.messages_dropped !== null;
  const n = isKnown ? answer.messages_dropped - answer.matches.reduce((all, match) => all + (lost.includes(match) ? 0 : match.messages_dropped || 0), 0) : 0;
  if (isKnown && n > 0) return words.counted(n);
  return lost.length ? words.oldest() : null;
}

export class PolicyEditor extends Component {
  constructor(props) {
    super(props);
    const { kind, policy, isNew } = props;
    this.start = { ...policy, priority: String(policy.priority), definition: isNew ? [["max-length", ""]] : settingsRows(keysOf(kind), policy.definition) };
    this.values = this.start;
    this.type = (values) => {
      this.values = values;
      this.turn = null; // The answer for older values would cancel the preview of these.
      clearTimeout(this.timer);
      this.timer = setTimeout(() => this.preview(), TYPING_MS);
    };
  }

  componentDidMount() {
    this.preview();
    if (this.base.getBoundingClientRect().top > innerHeight * 0.6) this.base.scrollIntoView();
  }

  componentWillUnmount() {
    clearTimeout(this.timer);
    this.turn = null;
  }

  // Returns the new state: what saving these values would do, or why that is not known.
  foresee(values) {
    const { kind } = this.props;
    const draft = read(kind, values);
    // Without a key a policy does nothing, but its pattern matches already.
    if (!Object.keys(draft.definition).length) draft.definition = { "queue-version": 2 };
    const name = values.name || NAMELESS;
    return ask(path`${kind.path}/${values.vhost}/preview`, { ...draft, name })
      .then((answer) => ({ answer, name, foreseen: values, refusal: null }), (refusal) => ({ refusal }));
  }

  async preview() {
    const turn = this.turn = {};
    const result = await this.foresee(this.values);
    if (turn !== this.turn) return;
    this.setState(result);
    this.previewLater();
  }

  // Queues fill up meanwhile, so it is asked again. A pause stops only this, not the answer to what is typed.
  previewLater() {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => (!document.hidden && state.isLive ? this.preview() : this.previewLater()), PERIOD_MS);
  }

  // No message is dropped unless the button has said so for these very values.
  async save(values) {
    const { kind, isNew } = this.props;
    const isWarned = this.state.foreseen === values && tellLoss(this.state.answer);
    const result = await this.foresee(values);
    if (result.refusal && result.refusal.status !== 400) throw result.refusal; // saving explains a 400 better
    if (!isWarned && tellLoss(result.answer)) {
      this.setState(result);
      throw new Error(t("Not saved yet, because this drops messages. Save again to confirm."));
    }
    return (isNew ? create : put)(path`${kind.path}/${values.vhost}/${values.name}`, read(kind, values));
  }

  // Another policy may take over, with a lower limit. A pattern that matches nothing has the effect of a deletion.
  async foreseeDeletion() {
    const { kind, policy: { vhost, ...policy } } = this.props;
    const deletionLoss = await ask(path`${kind.path}/${vhost}/preview`, { ...policy, pattern: "(?!)" })
      .then((answer) => tellLoss(answer, DELETING), DELETING.unknown);
    this.setState({ deletionLoss });
  }

  async drop() {
    const { kind, policy, refresh, close } = this.props;
    const { vhost, name, ...rest } = policy;
    const where = path`${kind.path}/${vhost}/${name}`;
    const undo = () => act(() => create(where, rest), t("Restored {name}", { name })).then(refresh);
    if (await act(() => remove(where), t("Deleted {name}", { name }), undo)) close();
    refresh();
  }

  render({ kind, policy, isNew, others, vhosts, refresh, close }, { answer, name, refusal, deletionLoss }) {
    const isUnfinished = refusal && /regular expression/.test(refusal.message);
    return (
      <div class="two editor">
        <Section title={isNew ? t(kind.add) : t("Edit {name}", { name: policy.name })}
          end={!isNew && <Danger title={t("Delete")} loss={deletionLoss || t("Delete {name}", { name: policy.name })}
            onArm={() => this.foreseeDeletion()} onClick={() => this.drop()} />}>
          <RequestForm start={this.start} onInput={this.type} check={check} explain={explain} button={t("Save")} loss={tellLoss(answer)} onCancel={close}
            needs={{ name: t("Enter a name") }} done={({ name }, reply) => (reply && reply.missing ? t("Saved {name}. It has no effect yet: {missing}", { name, missing: reply.missing }) : t("Saved {name}", { name }))}
            send={(values) => this.save(values)} onDone={() => { refresh(); if (isNew) close(); else this.preview(); }}>
            {isNew && <Entry name="name" width={vhosts.length > 1 ? "h" : ""} title={t("Name")} />}
            {isNew && vhosts.length > 1 && <Entry name="vhost" width="h" title={t("Virtual host")} choices={vhosts.map(({ name }) => [name, name])} />}
            <Entry name="pattern" class="mono" title={t("Pattern")} aside={t("(regular expression)")}
              hint={isUnfinished ? t("This pattern is incomplete. The list shows the last valid one.") : t("Matches anywhere in a name. Anchor it with ^ and $.")} />
            <Entry name="apply-to" width="h" title={t("Applies to")} choices={APPLIES_TO.map(([value, title]) => [value, t(title)])} />
            <Entry name="priority" width="h" title={t("Priority")} inputmode="numeric" hint={t("The matching policy with the highest priority applies.")} />
            <SettingsEntry name="definition" legend={t("Definition")} known={keysOf(kind)} takesAny />
          </RequestForm>
        </Section>
        <Matches answer={answer} vhost={this.values.vhost} pattern={this.values.pattern} name={name} others={others} isUnfinished={isUnfinished} />
      </div>
    );
  }
}
