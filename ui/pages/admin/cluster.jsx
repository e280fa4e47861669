// SPDX-License-Identifier: Apache-2.0
// The cluster's name, and its nodes: what they are, and what their memory holds.
import { h } from "preact";
import { path, put, remove } from "../../lib/api.js";
import { bytes, duration, number } from "../../lib/format.js";
import { live } from "../../lib/live.jsx";
import { may } from "../../lib/store.js";
import { t } from "../../lib/text.js";
import { Bar, Facts, Section } from "../../parts/basics.jsx";
import { Danger } from "../../parts/danger.jsx";
import { Nodes } from "../../parts/nodes.jsx";
import { Entry, RequestForm } from "../../parts/request_form.jsx";
import { act } from "../../parts/tray.jsx";

// RabbitMQ's names, as they are used here.
const PARTS = { queue_procs: "Queues and their messages", connection_other: "Connections", binary: "Messages on their way", other_system: "The broker itself" };

const Name = ({ cluster, refresh }) => (
  <Section title={t("Cluster")} end={may.administer() && (
    <Danger title={t("Reset statistics")} loss={t("Clear the charts of all nodes")} onClick={() => act(() => remove("reset"), t("Cleared the charts"))} />)}>
    {may.administer() ? (
      <div class="short">
        <RequestForm start={cluster} needs={{ name: t("Type a name") }} send={({ name }) => put("cluster-name", { name })} button={t("Rename")}
          done={({ name }) => t("The cluster is called {name}", { name })} onDone={refresh}>
          <Entry name="name" title={t("Name")} hint={t("Clients are told this name, and it stands at the top of this page.")} />
        </RequestForm>
      </div>
    ) : <p>{cluster.name}</p>}
  </Section>
);

const Part = ({ title, value, total }) => (
  <li><span>{title}</span><span class="quiet"><b>{bytes(value)}</b></span><Bar part={value / total} /></li>
);

// Parts of RabbitMQ's memory that there are none of here are left out.
function Memory({ memory }) {
  const total = memory.total.rss;
  const parts = Object.entries(memory).filter(([, value]) => typeof value === "number" && value > 0).sort((a, b) => b[1] - a[1]);
  return (
    <Section title={t("Memory")} aside={bytes(total)}>
      <ul class="lim">{parts.map(([name, value]) => <Part key={name} title={PARTS[name] ? t(PARTS[name]) : name} value={value} total={total} />)}</ul>
    </Section>
  );
}

const Files = ({ node }) => (
  <Section title={t("Where things are")}>
    <dl class="props">
      <dt>{t("Data")}</dt><dd>{node.db_dir}</dd>
      <dt>{t("Configuration")}</dt><dd>{node.config_files.join(", ") || t("no file")}</dd>
      <dt>{t("Log")}</dt><dd>{node.log_files.join(", ")}</dd>
    </dl>
  </Section>
);

const Node = live(({ node }) => ({ memory: path`nodes/${node.name}/memory` }), ({ node, memory }) => (
  <section class="stack" aria-label={node.name}>
    <div class="obj">
      <div><h1>{node.name}</h1><p class="quiet">{node.applications.map(({ description }) => description).join(", ")}, {t("up {time}", { time: duration(node.uptime / 1000) })}</p></div>
    </div>
    <Facts rows={[
      [t("Cores"), number(node.processors)],
      [t("Connections"), number(node.sockets_used)],
      [t("File descriptors"), number(node.fd_used), t("of {all}", { all: node.fd_total })],
      [t("Disk, free"), bytes(node.disk_free)],
      [t("Written to disk"), bytes(node.io_write_bytes_details.rate), "/s"],
      [t("Process"), node.os_pid],
    ]} />
    <div class="two">
      <Memory memory={memory.memory} />
      <Files node={node} />
    </div>
  </section>
));

export const Cluster = live(() => ({ cluster: "cluster-name", nodes: may.monitor() ? "nodes" : null }), ({ cluster, nodes, refresh }) => (
  <div class="stack">
    <Name cluster={cluster} refresh={refresh} />
    {nodes && nodes.length > 1 && <Nodes nodes={nodes} />}
    {nodes && nodes.filter(({ running }) => running).map((node) => <div key={node.name}><Node node={node} /></div>)}
  </div>
));
