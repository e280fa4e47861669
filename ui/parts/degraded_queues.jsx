// SPDX-License-Identifier: Apache-2.0
// Queues that are unavailable or lack a replica, the unavailable ones first.
import { h } from "preact";
import { number } from "../lib/format.js";
import { live } from "../lib/live.jsx";
import { link } from "../lib/route.js";
import { t } from "../lib/text.js";
import { Chip, NameLink, Section, SkipList } from "./basics.jsx";

const MOST = 100;

function State({ queue }) {
  if (!queue.available) return <Chip kind="need">{t("unavailable")}</Chip>;
  if (queue.down.length) return <Chip kind="watch">{t("a replica is down")}</Chip>;
  return <Chip kind="watch">{queue.out_of_sync.length ? t("not in sync") : t("too few replicas")}</Chip>;
}

// Props: title, empty (what to say without rows), takes(row)
export const DegradedQueues = live(() => ({ degraded: "degraded-queues" }), ({ title, empty, takes, degraded }) => {
  const queues = degraded.filter(takes).sort((a, b) => a.available - b.available);
  return (
    <Section title={title} aside={number(queues.length)}>
      {!queues.length && <p class="empty">{empty}</p>}
      <SkipList count={queues.length} />
      {queues.length > 0 && (
        <table class="cons fold affected">
          <thead><tr><th>{t("Queue")}</th><th>{t("Virtual host")}</th><th>{t("State")}</th></tr></thead>
          <tbody>
            {queues.slice(0, MOST).map((queue) => (
              <tr key={link(queue.vhost, queue.name)}>
                <td class="name"><NameLink href={link("queues", queue.vhost, queue.name)} name={queue.name} /></td>
                <td class="vhost" data-title={t("Virtual host")}>{queue.vhost}</td>
                <td class="held"><State queue={queue} /></td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {queues.length > MOST && <p class="hint">{t("and {n} more", { n: queues.length - MOST })}</p>}
    </Section>
  );
});
