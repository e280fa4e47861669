// SPDX-License-Identifier: Apache-2.0
// What an operator can do to a running queue (docs/beyond.md).
import { Component, h } from "preact";
import { path, post, put, remove } from "../lib/api.js";
import { isUnavailable } from "../lib/reasons.js";
import { permits } from "../lib/rights.js";
import { may } from "../lib/store.js";
import { t } from "../lib/text.js";
import { readNumber } from "../lib/units.js";
import { Chip, Section } from "./basics.jsx";
import { Entry, RequestForm } from "./request_form.jsx";
import { act, noteJob } from "./tray.jsx";

const where = (queue) => path`queues/${queue.vhost}/${queue.name}`;

const isOff = (queue, right) => isUnavailable(queue) || !permits(right, queue.vhost, queue.name);

export const pauseChip = (queue) =>
  (queue.delivery_paused || queue.publishing_paused) && <Chip kind="watch">{queue.delivery_paused ? t("delivery paused") : t("publishing paused")}</Chip>;

function Pause({ queue, what, pause, resume, refresh }) {
  const isPaused = queue[`${what}_paused`];
  const address = `${where(queue)}/pause/${what}`;
  const change = async () => { if (await act(() => (isPaused ? remove(address) : put(address, {})))) refresh(); };
  return <button class="btn" disabled={isOff(queue, "configure")} onClick={change}>{isPaused ? resume : pause}</button>;
}

const seconds = (text) => (text ? Math.floor(new Date(text) / 1000) : undefined);

function Rewind({ queue, close }) {
  const send = async ({ from, to, filter, destination }) =>
    noteJob(await post(`${where(queue)}/rewind`, { from: seconds(from), to: seconds(to), filter, destination }));
  return (
    <RequestForm start={{ destination: queue.name }} needs={{ from: t("Choose a time") }} send={send} button={t("Redeliver")} onDone={close} onCancel={close}>
      <p class="hint">{t("Acknowledged messages retained: {n}", { n: queue.messages_history })}</p>
      <Entry name="from" type="datetime-local" title={t("Acknowledged since")} />
      <Entry name="to" type="datetime-local" title={t("Until")} />
      <Entry name="filter" title={t("Only messages that contain")} />
      <Entry name="destination" title={t("To queue")} />
    </RequestForm>
  );
}

const Quota = ({ queue, close }) => (
  <RequestForm start={{ rate: String(queue.max_publish_rate || "") }} send={({ rate }) => put(`${where(queue)}/limits`, { "max-publish-rate": rate ? readNumber(rate) : 0 })}
    check={({ rate }) => (!rate || readNumber(rate) >= 0 ? {} : { rate: t("Enter a number, or leave it empty") })} blamed="rate" button={t("Set limit")} onDone={close} onCancel={close}>
    <Entry name="rate" width="h" title={t("Publishes per second")} inputmode="numeric" placeholder={t("no limit")} />
  </RequestForm>
);

const Lease = ({ queue, close }) => (
  <RequestForm start={{ minutes: "60" }} send={({ minutes }) => put(`${where(queue)}/lease`, { seconds: Math.round(minutes * 60) })}
    check={({ minutes }) => (Number(minutes) > 0 ? {} : { minutes: t("Enter a number") })} blamed="minutes" button={t("Extend the timeout")} onDone={close} onCancel={close}>
    <Entry name="minutes" inputmode="numeric" title={t("Minutes from now")} hint={t("Messages that consumers hold now will not time out before then.")} />
  </RequestForm>
);

const Fork = ({ queue, close }) => (
  <RequestForm start={{ destination: `${queue.name}.fork` }} send={(values) => post(`${where(queue)}/fork`, values).then(noteJob)}
    blamed="destination" button={t("Fork queue")} onDone={close} onCancel={close}>
    <Entry name="destination" title={t("Name")} hint={t("Creates a queue with the same messages. This queue is not changed.")} />
  </RequestForm>
);

const FORMS = [
  { title: "Rewind", Form: Rewind, needs: "read" },
  { title: "Fork", Form: Fork, needs: "read" },
  { title: "Extend ack timeout", Form: Lease, needs: "configure" },
  { title: "Limit publishers", Form: Quota, needs: "configure", isFor: may.makePolicies },
];

export class QueueControls extends Component {
  render({ queue, refresh }, { Open }) {
    const open = (Form) => () => this.setState({ Open: Form }, refresh);
    return (
      <Section title={t("Controls")} aside={isUnavailable(queue) ? t("This queue is unavailable.") : pauseChip(queue)}>
        <div class="bar">
          <Pause queue={queue} what="delivery" pause={t("Pause delivery")} resume={t("Resume delivery")} refresh={refresh} />
          <Pause queue={queue} what="publishing" pause={t("Pause publishing")} resume={t("Resume publishing")} refresh={refresh} />
          {FORMS.filter(({ isFor }) => !isFor || isFor()).map(({ title, Form, needs }) => (
            <button class="btn" aria-expanded={String(Form === Open)} disabled={isOff(queue, needs)} onClick={open(Form)}>{t(title)}</button>
          ))}
        </div>
        {Open && <Open queue={queue} close={open(null)} />}
      </Section>
    );
  }
}
