// SPDX-License-Identifier: Apache-2.0
// One node: its limits and their history, what its memory holds, churn, and its files.
import { h } from "preact";
import { path } from "../lib/api.js";
import { bytes, duration, number, rate } from "../lib/format.js";
import { live } from "../lib/live.jsx";
import { link } from "../lib/route.js";
import { levels, rateOf, rates, spans, usualSpan } from "../lib/samples.js";
import { may } from "../lib/store.js";
import { t } from "../lib/text.js";
import { Bar, Facts, Missing, Section } from "../parts/basics.jsx";
import { Chart, SpanChoice } from "../parts/chart.jsx";
import { Churn, churnQuery } from "../parts/churn.jsx";
import { DegradedQueues } from "../parts/degraded_queues.jsx";
import { Mark } from "../parts/icons.jsx";
import { Maintenance, missingVoters, ResetStatistics } from "../parts/nodes.jsx";

// ---- what is wrong ----

const alarmsElsewhere = (node, nodes) => nodes.filter((other) => other !== node && (other.mem_alarm || other.disk_free_alarm))
  .map((other) => ["need", t("Node {name} has an alarm.", other), t("An alarm blocks publishers on every node of the cluster.")]);

const troubles = (node, nodes) => [
  !node.running && ["need", t("This node is not responding."), t("Queues that have no replica on another node are unavailable until it is back.")],
  node.mem_alarm && ["need", t("Memory alarm."), t("Publishers are blocked until memory use falls below {limit}.", { limit: bytes(node.mem_limit) })],
  node.disk_free_alarm && ["need", t("Disk alarm."), t("Publishers are blocked until more than {limit} is free and the node can write.", { limit: bytes(node.disk_free_limit) })],
  ...(node.running ? alarmsElsewhere(node, nodes) : []),
  node.partitions?.length > 0 && ["need", t("Network partition."), t("This node cannot reach {names}.", { names: node.partitions.join(", ") })],
  node.running && missingVoters(nodes).includes(node.name)
    && ["need", t("The etcd voter of this node is missing."), t("If the voters lose their majority, nothing can be declared and no queue fails over.")],
  node.being_drained && ["watch", t("This node is in maintenance mode."), t("It accepts no clients until you run rabbitmq-upgrade revive.")],
].filter(Boolean);

const Troubles = ({ node, nodes }) => (
  <div>
    {troubles(node, nodes).map(([kind, what, why]) => <div class="because"><Mark kind={kind} /><p class="why"><strong>{what}</strong> {why}</p></div>)}
  </div>
);

const Affected = ({ name }) => (
  <DegradedQueues title={t("Affected queues")} empty={t("No durable queue has its messages on this node.")} takes={({ down }) => down.includes(name)} />
);

// ---- charts ----

// The API answers 0 until the node's first sample, which would look like a full disk.
const measured = (details) => levels(details).map(([at, value, until]) => [at, value || null, until]);

const History = ({ title, aside, samples, span, ...rest }) => (
  <Section title={title} aside={aside}><Chart title={title} seconds={spans[span][0]} lines={[{ title, samples }]} {...rest} /></Section>
);

const Resources = ({ node, span }) => (
  <div class="three">
    <History title={t("Memory")} aside={t("alarm at {limit}", { limit: bytes(node.mem_limit) })} samples={measured(node.mem_used_details)} span={span} format={bytes} />
    <History title={t("Free disk space")} aside={t("alarm at {limit}", { limit: bytes(node.disk_free_limit) })} samples={measured(node.disk_free_details)} span={span} format={bytes} />
    <History title={t("Disk writes")} aside={t("bytes per second")} samples={rates(node.io_write_bytes_details)} span={span} format={bytes} least={1000} />
  </div>
);

// ---- memory and details ----

// RabbitMQ's names, as they are used here.
const PARTS = {
  queue_procs: { title: "Queues and their messages" },
  connection_other: { title: "Connections" },
  binary: { title: "Messages in transit" },
  other_system: { title: "The broker itself" },
  code: { title: "Program code" },
  allocated_unused: { title: "Allocated but unused" },
  reserved_unallocated: { title: "Reserved but unallocated" },
};

// Parts of RabbitMQ's memory that there are none of here are left out.
function Memory({ memory }) {
  const total = memory.total.rss;
  const parts = Object.entries(memory).filter(([, value]) => typeof value === "number" && value > 0).sort((a, b) => b[1] - a[1]);
  return (
    <Section title={t("Memory breakdown")} aside={t("{size} resident", { size: bytes(total) })}>
      <ul class="lim">
        {parts.map(([name, value]) => (
          <li key={name}><span>{PARTS[name] ? t(PARTS[name].title) : name}</span><span class="quiet"><b>{bytes(value)}</b></span><Bar part={value / total} /></li>
        ))}
      </ul>
    </Section>
  );
}

function Details({ node }) {
  const names = (rows) => rows.map(({ name }) => name).join(", ");
  const rows = [
    [t("Compatible with"), `RabbitMQ ${node.rabbitmq_version}`],
    [t("Process ID"), node.os_pid],
    [t("Cores"), number(node.processors)],
    [t("Threads"), number(node.proc_used)],
    [t("Data directory"), node.db_dir],
    [t("Configuration files"), node.config_files.join(", ") || t("None")],
    [t("Log files"), node.log_files.join(", ")],
    [t("Enabled plugins"), node.enabled_plugins.join(", ") || t("None")],
    [t("Exchange types"), names(node.exchange_types)],
    [t("Authentication mechanisms"), names(node.auth_mechanisms.filter(({ enabled }) => enabled))],
    [t("TLS library"), node.crypto_lib_version],
  ];
  return <Section title={t("Details")}><dl class="props">{rows.map(([title, value]) => [<dt>{title}</dt>, <dd>{value}</dd>])}</dl></Section>;
}

// ---- the whole ----

const Running = live(({ name, span }) => ({ node: path`nodes/${name}` + `?memory=true&${churnQuery(span)}` }), ({ node, span }) => (
  <div>
    <Facts rows={[
      [t("Memory"), bytes(node.mem_used)],
      [t("Free disk space"), bytes(node.disk_free)],
      [t("Connections"), number(node.sockets_used)],
      [t("File descriptors"), number(node.fd_used), `/ ${number(node.fd_total)}`],
      [t("Disk writes"), bytes(rateOf(node, "io_write_bytes")), "/s"],
      [t("Disk syncs"), rate(rateOf(node, "io_sync_count")), "/s"],
    ]} />
    <Resources node={node} span={span} />
    <Churn stats={node} span={span} />
    <div class="two apart"><Memory memory={node.memory} /><Details node={node} /></div>
  </div>
));

const OtherNodes = ({ nodes, name }) => nodes.length > 1 && (
  <nav class="siblings" aria-label={t("Nodes")}>
    {nodes.map((node) => <a href={link("nodes", node.name)} aria-current={node.name === name ? "page" : null}>{node.name}</a>)}
  </nav>
);

export const Node = live(() => ({ nodes: may.monitor() ? "nodes" : null }), ({ names: [name], query, nodes, refresh }) => {
  const node = nodes?.find((one) => one.name === name);
  const span = spans[query.span] ? query.span : usualSpan;
  if (!node) {
    return <Missing list="#/" title={t("Overview")} name={name}>{nodes ? t("The cluster has no node with this name.") : t("You need the monitoring tag to see nodes.")}</Missing>;
  }
  return (
    <div>
      <p class="crumb"><a href="#/">{t("Overview")}</a></p>
      <div class="obj">
        <div>
          <h1>{name}</h1>
          {node.running && <p class="quiet">{node.applications[0].description}, {t("up {time}", { time: duration(node.uptime / 1000) })}</p>}
        </div>
        {node.running && <div class="acts wraps"><SpanChoice span={span} /><ResetStatistics node={name} /><Maintenance node={node} refresh={refresh} /></div>}
      </div>
      <OtherNodes nodes={nodes} name={name} />
      <Troubles node={node} nodes={nodes} />
      {node.running ? <Running name={name} span={span} /> : <Affected name={name} />}
    </div>
  );
});
