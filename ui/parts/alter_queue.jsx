// SPDX-License-Identifier: Apache-2.0
// The form that changes the arguments or the type of a live queue, and the rollout that follows.
import { Component, h } from "preact";
import { path, post } from "../lib/api.js";
import { argumentsOfType } from "../lib/queue_arguments.js";
import { permits } from "../lib/rights.js";
import { settingsObject, settingsRows } from "../lib/settings.js";
import { t } from "../lib/text.js";
import { Section } from "./basics.jsx";
import { Entry, RequestForm, SettingsEntry, Tick } from "./request_form.jsx";
import { act, tell } from "./tray.jsx";

const TYPE = "x-queue-type";
const WAIT_SECONDS = 3;

const alter = (queue, body) => post(path`queues/${queue.vhost}/${queue.name}/alter`, { ...body, wait: WAIT_SECONDS });

// The same request continues a conversion. New replicas catch up without one.
async function alterAndWait(queue, body) {
  let answer = await alter(queue, body);
  if (answer.result === "storing") tell(t("Storing the messages of {name}. Keep this page open.", queue));
  while (answer.result === "storing") answer = await alter(queue, body);
  return answer;
}

// Only the differences are sent, so that the other arguments keep their AMQP types. Null removes an argument.
const differences = (before, after) => Object.fromEntries(Object.keys({ ...before, ...after })
  .filter((key) => JSON.stringify(before[key]) !== JSON.stringify(after[key])).map((key) => [key, after[key] ?? null]));

function AlterForm({ queue, close }) {
  const isStream = queue.type === "stream";
  const known = isStream ? argumentsOfType("stream") : { ...argumentsOfType("classic"), ...argumentsOfType("quorum") };
  const start = { type: queue.type, settings: settingsRows(known, queue.arguments).filter(([key]) => key !== TYPE) };
  const send = ({ type, settings, isForced }) => alterAndWait(queue, {
    arguments: differences({ ...queue.arguments, [TYPE]: queue.type }, { ...settingsObject(known, settings), [TYPE]: type }),
    force: Boolean(isForced),
  });
  // The broker's advice names a field of the API, and here that is the check box.
  const explain = ({ message }) => message.includes("can lose messages") && { "": message.replace(/ To make it anyway.*$/, "") };
  return (
    <RequestForm start={start} send={send} explain={explain} button={t("Apply the change")} onDone={close} onCancel={close}>
      {!isStream && <Entry name="type" title={t("Type")} width="t" choices={["classic", "quorum"]} />}
      <SettingsEntry name="settings" legend={t("Arguments")} known={known} takesAny />
      <div class="checks"><Tick name="isForced" title={t("Apply it even if it can lose messages")} /></div>
    </RequestForm>
  );
}

export class AlterQueue extends Component {
  // `opened` is the queue as the form has found it, so a change by somebody else is not undone.
  render({ queue, refresh }, { opened }) {
    const isOff = !permits("configure", queue.vhost, queue.name);
    const former = queue.former_arguments || [];
    const endRollout = async () => { if (await act(() => alter(queue, { end_rollout: true }))) refresh(); };
    return (
      <Section title={t("Declaration")}>
        {former.map((set) => <p class="hint">{t("Clients may still declare it with")} <code>{JSON.stringify(set, null, 1)}</code></p>)}
        <div class="bar">
          <button class="btn" aria-expanded={String(Boolean(opened))} disabled={isOff} onClick={() => this.setState({ opened: queue })}>{t("Alter queue")}</button>
          {former.length > 0 && <button class="btn" disabled={isOff} onClick={endRollout}>{t("End the rollout")}</button>}
        </div>
        {opened && <AlterForm queue={opened} close={() => this.setState({ opened: null }, refresh)} />}
      </Section>
    );
  }
}
