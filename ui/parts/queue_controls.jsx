// SPDX-License-Identifier: Apache-2.0
// What an operator can do to a running queue (docs/beyond.md).
import { h } from "preact";
import { path, put, remove } from "../lib/api.js";
import { permits } from "../lib/rights.js";
import { t } from "../lib/text.js";
import { Chip, Section } from "./basics.jsx";
import { act } from "./tray.jsx";

const where = (queue) => path`queues/${queue.vhost}/${queue.name}`;

export const pauseChip = (queue) =>
  (queue.delivery_paused || queue.publishing_paused) && <Chip kind="watch">{queue.delivery_paused ? t("delivery paused") : t("publishing paused")}</Chip>;

function Pause({ queue, what, pause, resume, refresh }) {
  const isPaused = queue[`${what}_paused`];
  const address = `${where(queue)}/pause/${what}`;
  const change = async () => { if (await act(() => (isPaused ? remove(address) : put(address, {})))) refresh(); };
  return <button class="btn" disabled={!permits("configure", queue.vhost, queue.name)} onClick={change}>{isPaused ? resume : pause}</button>;
}

export const QueueControls = ({ queue, refresh }) => (
  <Section title={t("Controls")} aside={pauseChip(queue)}>
    <div class="bar">
      <Pause queue={queue} what="delivery" pause={t("Pause delivery")} resume={t("Resume delivery")} refresh={refresh} />
      <Pause queue={queue} what="publishing" pause={t("Pause publishing")} resume={t("Resume publishing")} refresh={refresh} />
    </div>
  </Section>
);
