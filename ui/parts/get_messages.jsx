// SPDX-License-Identifier: Apache-2.0
// Takes messages as a consumer would, and then requeues, acknowledges or rejects them.
import { Component, h } from "preact";
import { path, post } from "../lib/api.js";
import { t } from "../lib/text.js";
import { readNumber } from "../lib/units.js";
import { Message } from "./payload.jsx";
import { Entry, RequestForm } from "./request_form.jsx";

const MOST = 1000;
const MODES = [
  { value: "reject_requeue_true", title: "Requeue", hint: "The messages go back into the queue, marked as redelivered." },
  { value: "ack_requeue_false", title: "Acknowledge and remove", hint: "The messages are removed from the queue." },
  { value: "reject_requeue_false", title: "Reject without requeueing", hint: "The messages go to the dead letter exchange. Without one they are dropped." },
];

const countOf = ({ count }) => readNumber(count);
const check = (values) => (countOf(values) >= 1 && countOf(values) <= MOST ? {} : { count: t("Enter a number from 1 to {n}", { n: MOST }) });

function loss(values) {
  const n = countOf(values) || 0;
  if (values.ackmode === "ack_requeue_false") return t("Get and remove {n} {n:message|messages}", { n });
  return values.ackmode === "reject_requeue_false" ? t("Get and reject {n} {n:message|messages}", { n }) : null;
}

const ModeEntry = (_, { form }) => (
  <Entry name="ackmode" width="t" title={t("Ack mode")} choices={MODES.map(({ value, title }) => [value, t(title)])}
    hint={t(MODES.find(({ value }) => value === form.state.values.ackmode).hint)} />
);

export class GetMessages extends Component {
  // What is removed is shown whole, because this is the last place where it can be read.
  async take(values) {
    const { queue, truncate } = this.props;
    const order = { count: countOf(values), ackmode: values.ackmode, encoding: "auto", ...(!loss(values) && { truncate }) };
    this.setState({ taken: await post(path`queues/${queue.vhost}/${queue.name}/get`, order) });
  }

  render({ close }, { taken }) {
    return (
      <div class="form-inline taken">
        <RequestForm start={{ count: "1", ackmode: MODES[0].value }} check={check} button={t("Get and requeue")} loss={loss} send={(values) => this.take(values)} onCancel={close}>
          <Entry name="count" width="t" title={t("Number of messages")} inputmode="numeric" />
          <ModeEntry />
        </RequestForm>
        <p class="hint" role="status">{taken && (taken.length ? t("Got {n} {n:message|messages}.", { n: taken.length }) : t("No message is ready."))}</p>
        {taken && taken.map((message) => <Message message={message} />)}
      </div>
    );
  }
}
