// SPDX-License-Identifier: Apache-2.0
// What virtual hosts use of their max-bytes on each node. Nothing is drawn when none has that limit.
import { h } from "preact";
import { bytes } from "../lib/format.js";
import { t } from "../lib/text.js";
import { Chip, Section } from "./basics.jsx";

const kinds = () => ({
  queues: t("Queues"),
  streams: t("Streams"),
  delayed: t("Delayed exchanges"),
  retained: t("Retained messages"),
  histories: t("Queue histories"),
  undo: t("Kept for undo"),
  exchanges: t("Kept by exchanges"),
  transactions: t("Open transactions"),
  incoming: t("Unfinished input"),
  outgoing: t("Unread output"),
  definitions: t("Definitions"),
});

const holders = (row) =>
  Object.entries(kinds()).filter(([kind]) => row[kind] > 0).sort(([a], [b]) => row[b] - row[a]).map(([kind, title]) => `${title} ${bytes(row[kind])}`).join(" · ");

const Row = ({ row }) => (
  <tr>
    <td class="name">{row.vhost} {row.limit_reached && <Chip kind="need">{t("Publishers are blocked")}</Chip>}</td>
    <td class="quiet vhost" data-title={t("Node")}>{row.node}</td>
    <td class="num total titled" data-title={t("Stored")}>{t("{used} of {limit}", { used: bytes(row.bytes), limit: bytes(row.max_bytes) })}</td>
    <td class="pad held">{holders(row)}</td>
  </tr>
);

export const VhostUsage = ({ rows }) => rows.length > 0 && (
  <Section title={t("Use of the byte limit")}>
    <table class="cons fold">
      <thead><tr><th>{t("Virtual host")}</th><th>{t("Node")}</th><th class="num">{t("Stored")}</th><th class="pad">{t("What holds the bytes")}</th></tr></thead>
      <tbody>{rows.map((row) => <Row key={`${row.node} ${row.vhost}`} row={row} />)}</tbody>
    </table>
  </Section>
);
