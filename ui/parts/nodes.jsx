// SPDX-License-Identifier: Apache-2.0
// All nodes of a cluster, one in each row.
import { h } from "preact";
import { path, post, remove } from "../lib/api.js";
import { bytes, number } from "../lib/format.js";
import { link } from "../lib/route.js";
import { may } from "../lib/store.js";
import { t } from "../lib/text.js";
import { Section } from "./basics.jsx";
import { Danger } from "./danger.jsx";
import { act } from "./tray.jsx";

// The names of the nodes whose etcd vote any running node misses.
export const missingVoters = (nodes) => [...new Set(nodes.flatMap((node) => node.missing_etcd_voters || []))];

function State({ node, nodes }) {
  if (!node.running) return <span class="chip need">{t("not responding")}</span>;
  if (node.mem_alarm) return <span class="chip need">{t("memory alarm")}</span>;
  if (node.disk_free_alarm) return <span class="chip need">{t("disk alarm")}</span>;
  if (missingVoters(nodes).includes(node.name)) return <span class="chip need">{t("etcd voter is missing")}</span>;
  if (node.being_drained) return <span class="chip watch">{t("maintenance mode")}</span>;
  return t("running");
}

// Of one `node`, or of all.
export const ResetStatistics = ({ node }) => may.administer() && (
  <Danger title={t("Reset statistics")} loss={node ? t("Clear this node's charts") : t("Clear the charts of all nodes")}
    onClick={() => act(() => remove(node ? path`reset/${node}` : "reset"), t("Cleared the charts"))} />
);

export function Maintenance({ node: { name, being_drained: isDrained, sockets_used: n }, refresh }) {
  if (!may.administer()) return null;
  if (isDrained) return <button class="btn" onClick={() => act(() => post(path`nodes/${name}/revive`, {}), t("{name} accepts clients again", { name }))}>{t("Revive")}</button>;
  return (
    <Danger title={t("Drain")} loss={t("Close {n} {n:connection|connections} and move the leaders", { n })} onArm={refresh}
      onClick={() => act(() => post(path`nodes/${name}/drain`, {}), t("{name} is in maintenance mode", { name }))} />
  );
}

export const Nodes = ({ nodes, end }) => (
  <Section title={t("Nodes")} end={end}>
    <table class="fold nodes">
      <thead><tr><th>{t("Node")}</th><th>{t("State")}</th><th class="num">{t("Connections")}</th><th class="num">{t("Memory")}</th><th class="num">{t("Free disk space")}</th></tr></thead>
      <tbody>
        {nodes.map((node) => (
          <tr key={node.name}>
            <td class="name"><a href={link("nodes", node.name)}>{node.name}</a></td>
            <td class="held"><State node={node} nodes={nodes} /></td>
            <td class="num">{node.running && number(node.sockets_used)}</td>
            <td class="num total titled" data-title={t("Memory")}>{node.running && bytes(node.mem_used)}</td>
            <td class="num">{node.running && bytes(node.disk_free)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  </Section>
);
