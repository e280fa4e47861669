// SPDX-License-Identifier: Apache-2.0
// What only streams have: offsets and retention, clients of the stream protocol, stored offsets.
import { h } from "preact";
import { path } from "../lib/api.js";
import { bytes, number, rate } from "../lib/format.js";
import { live } from "../lib/live.jsx";
import { incoming } from "../lib/reasons.js";
import { link } from "../lib/route.js";
import { t } from "../lib/text.js";
import { Chip, ClientLink, Count, Facts, Section } from "./basics.jsx";

const ROWS_MAX = 200;

const offset = (value) => (value < 0 ? "–" : number(value));

export const StreamFigures = ({ queue }) => (
  <Facts rows={[
    [t("Messages"), number(queue.messages)],
    [t("Size"), bytes(queue.message_bytes)],
    [t("Incoming"), rate(incoming(queue)), "/s"],
    [t("First offset"), offset(queue.first_offset)],
    [t("Last offset"), offset(queue.committed_offset)],
    [t("Segments"), number(queue.segments)],
  ]} />
);

export function Retention({ queue }) {
  const limit = (name) => (queue.effective_policy_definition || {})[name] || queue.arguments[`x-${name}`];
  const limits = [limit("max-age"), limit("max-length-bytes") && bytes(limit("max-length-bytes"))].filter(Boolean).join(", ");
  return (
    <Section title={t("Retention")}>
      <p>{limits ? t("Old segments are deleted once the stream exceeds {limits}.", { limits }) : t("Nothing is ever deleted. A policy with max-age or max-length-bytes sets a limit.")}</p>
      <p class="quiet">{t("Only consumers can read a stream. Its messages cannot be browsed, moved or purged.")}</p>
    </Section>
  );
}

// columns: [[title, class, draw], ...]. Without rows there is no section.
const Table = ({ title, rows, columns }) => (rows.length === 0 ? null : (
  <Section title={title} aside={rows.length > ROWS_MAX ? t("{n} of {all}", { n: ROWS_MAX, all: rows.length }) : number(rows.length)}>
    <table class="cons fold">
      <thead><tr>{columns.map(([name, kind]) => <th class={kind.startsWith("num") ? "num" : ""}>{name}</th>)}</tr></thead>
      <tbody>{rows.slice(0, ROWS_MAX).map((row) => <tr>{columns.map(([name, kind, draw]) => <td class={kind.includes("total") ? `${kind} titled` : kind} data-title={name}>{draw(row)}</td>)}</tr>)}</tbody>
    </table>
  </Section>
));

function State({ consumer }) {
  if (!consumer.active) return <Chip>{t("Standby (single active consumer)")}</Chip>;
  return consumer.credits === 0 && consumer.offset_lag > 0 ? <Chip kind="watch">{t("no credit")}</Chip> : <span class="quiet">{t("running")}</span>;
}

function clientSources({ queue, connection }) {
  const where = (kind) => (queue ? path`stream/${kind}/${queue.vhost}/${queue.name}` : path`stream/connections/${connection.vhost}/${connection.name}/${kind}`);
  return { consumers: where("consumers"), publishers: where("publishers") };
}

// Those of a `queue`, or of a `connection`.
export const StreamClients = live(clientSources, ({ queue, consumers, publishers }) => {
  const other = queue
    ? [t("Connection"), "name", ({ connection_details: it }) => <ClientLink connection={it} href={link("connections", it.name)} />]
    : [t("Stream"), "name", ({ queue: it }) => <a href={link("queues", it.vhost, it.name)}>{it.name}</a>];
  const count = (name) => (row) => <Count value={row[name]} />;
  return (
    <div>
      <Table title={t("Stream consumers")} rows={consumers} columns={[
        other, [t("Name"), "", (row) => row.properties.name], [t("State"), "held", (row) => <State consumer={row} />],
        [t("Messages"), "num", count("consumed")], [t("Offset"), "num", count("offset")], [t("Lag"), "num total", count("offset_lag")],
      ]} />
      <Table title={t("Stream publishers")} rows={publishers} columns={[
        other, [t("Name"), "held", (row) => row.reference],
        [t("Messages"), "num total", count("published")], [t("Confirmed"), "num", count("confirmed")], [t("Errors"), "num", count("errored")],
      ]} />
    </div>
  );
});

export const StoredOffsets = live(({ queue }) => ({ tracking: path`stream/${queue.vhost}/${queue.name}/tracking` + "?type=offset" }), ({ queue, tracking }) => (
  <Table title={t("Stored offsets")} rows={Object.entries(tracking.offsets).sort((a, b) => a[1] - b[1])} columns={[
    [t("Name"), "name", ([name]) => name],
    [t("Offset"), "num", ([, at]) => number(at)],
    [t("Lag"), "num total", ([, at]) => <Count value={Math.max(queue.committed_offset - at, 0)} />],
  ]} />
));
