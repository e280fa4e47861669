// SPDX-License-Identifier: Apache-2.0
// The nodes that have a copy of a mirrored or quorum queue.
import { h } from "preact";
import { path, post, put } from "../lib/api.js";
import { live, optional } from "../lib/live.jsx";
import { isUnavailable } from "../lib/reasons.js";
import { link } from "../lib/route.js";
import { may } from "../lib/store.js";
import { t } from "../lib/text.js";
import { Chip, Section } from "./basics.jsx";
import { Danger } from "./danger.jsx";
import { Mark } from "./icons.jsx";
import { act } from "./tray.jsx";

// For a row of the list: a chip when a copy is missing or behind, else null.
export function replicaTrouble(queue) {
  if (queue.state === "down") return <Chip kind="need">{t("down")}</Chip>;
  if (queue.state === "minority") return <Chip kind="need">{t("no majority")}</Chip>;
  const all = queue.members || queue.recoverable_slaves || [];
  const online = queue.online || queue.slave_nodes || [];
  if (online.length < all.length) return <Chip kind="watch">{t("a replica is down")}</Chip>;
  if ((queue.synchronised_slave_nodes || online).length < online.length) return <Chip kind="watch">{t("not in sync")}</Chip>;
  return queue.missing_replicas ? <Chip kind="watch">{t("too few replicas")}</Chip> : null;
}

// For the top of a queue's page, since the table of replicas stands far below.
export function ReplicaWarning({ queue, replicas }) {
  const warn = (kind, what, why) => <div class="because"><Mark kind={kind} /><p class="why"><strong>{what}</strong> {why}</p></div>;
  const named = (some) => ({ n: some.length, nodes: some.map(({ node }) => node).sort().join(", ") });
  const down = replicas.filter(({ online }) => !online);
  const behind = replicas.filter(({ online, leader, synchronised }) => online && !leader && !synchronised);
  if (isUnavailable(queue)) {
    return warn("need", t("This queue is unavailable."), t("Publishing and consuming resume when the nodes that are down are back."));
  }
  if (down.length) return warn("watch", t("{n:A replica is|{n} replicas are} down.", named(down)), t("Redundancy is reduced until {nodes} {n:is|are} back.", named(down)));
  if (!behind.length && queue.missing_replicas) {
    return warn("watch", t("{n:A replica is|{n} replicas are} missing.", { n: queue.missing_replicas }), t("Redundancy is reduced until replicas are added."));
  }
  if (!behind.length) return null;
  return warn("watch", t("{n:A replica is|{n} replicas are} out of sync.", named(behind)), t("The {n:replica|replicas} on {nodes} {n:does|do} not have all messages yet.", named(behind)));
}

function State({ replica }) {
  if (!replica.online) return <Chip kind="need">{t("down")}</Chip>;
  if (replica.leader) return <strong>{t("leader")}</strong>;
  if (replica.synchronised) return <span>{t("in sync")}</span>;
  return <Chip kind="watch">{replica.syncing ? t("catching up") : t("not in sync")}</Chip>;
}

function Action({ queue, replica, isDrained, refresh }) {
  const where = path`queues/${queue.vhost}/${queue.name}`;
  const button = (title, work) => <button class="btn" onClick={async () => { if (await act(work)) refresh(); }}>{title}</button>;
  if (!may.administer() || queue.state !== "running" || !replica.online || replica.leader) return null;
  const lead = () => put(`${where}/leader`, { node: replica.node });
  if (replica.synchronised && isDrained) return <Danger title={t("Make leader")} loss={t("Make leader despite maintenance")} onClick={() => act(lead)} />;
  if (replica.synchronised) return button(t("Make leader"), lead);
  if (queue.type !== "classic") return null;
  return replica.syncing ? button(t("Cancel sync"), () => post(`${where}/actions`, { action: "cancel_sync" }))
    : button(t("Synchronise"), () => post(`${where}/actions`, { action: "sync" }));
}

const isInMaintenance = (replica, nodes) => nodes.some((node) => node.name === replica.node && node.being_drained);

const ReplicaTable = live(() => ({ nodes: may.monitor() ? optional("nodes?columns=name,being_drained") : null }), ({ queue, replicas, nodes = [], refresh }) => (
  <Section title={t("Replicas")} aside={queue.state !== "running" && t("The queue is waiting for nodes that are down.")}>
    <table class="replicas">
      <thead><tr><th>{t("Node")}</th><th>{t("State")}</th><td /></tr></thead>
      <tbody>
        {replicas.map((replica) => (
          <tr key={replica.node}>
            <td class="name"><a href={link("nodes", replica.node)}>{replica.node}</a></td>
            <td><State replica={replica} /> {isInMaintenance(replica, nodes) && <Chip kind="watch">{t("maintenance mode")}</Chip>}</td>
            <td class="num"><Action queue={queue} replica={replica} isDrained={isInMaintenance(replica, nodes)} refresh={refresh} /></td>
          </tr>
        ))}
      </tbody>
    </table>
  </Section>
));

export const Replicas = ({ queue, replicas }) => (replicas.length < 2 && queue.state === "running" ? null : <ReplicaTable queue={queue} replicas={replicas} />);
