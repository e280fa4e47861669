// SPDX-License-Identifier: Apache-2.0
// Purged and deleted queues that can be brought back. Nothing is drawn when there are none.
import { h } from "preact";
import { path, post } from "../lib/api.js";
import { duration, number } from "../lib/format.js";
import { live } from "../lib/live.jsx";
import { permits } from "../lib/rights.js";
import { t } from "../lib/text.js";
import { Section } from "./basics.jsx";
import { act, noteJob } from "./tray.jsx";

const MOST = 20;

function Row({ row, refresh }) {
  const isSending = row.state === "dead-lettering";
  const undo = async () => noteJob(await post(path`deleted-queues/${row.vhost}/${row.name}`, { id: row.id }));
  return (
    <tr>
      <td class="name">{row.name} <span class="quiet">{isSending ? t("deleted, sending dead letters") : row.state === "deleted" ? t("deleted") : t("purged")}</span></td>
      <td class="quiet vhost" data-title={t("Virtual host")}>{row.vhost}</td>
      <td class="num total titled" data-title={t("Messages")}>{number(row.messages)}</td>
      <td class="num time titled" data-title={t("Time left")}>{isSending ? "–" : duration(row.seconds_left)}</td>
      <td class="pad held"><button class="btn" disabled={isSending || !permits("read", row.vhost, row.name)} onClick={() => act(undo).then(refresh)}>{t("Bring back")}</button></td>
    </tr>
  );
}

// Props: vhost and name, if only some are meant.
const sources = ({ vhost, name }) => ({ rows: name ? path`deleted-queues/${vhost}/${name}` : vhost ? path`deleted-queues/${vhost}` : "deleted-queues" });

export const DeletedQueues = live(sources, ({ rows, refresh }) => rows.length > 0 && (
  <Section title={t("Recently purged or deleted")} aside={number(rows.length)}>
    <table class="cons fold">
      <thead><tr><th>{t("Name")}</th><th>{t("Virtual host")}</th><th class="num">{t("Messages")}</th><th class="num">{t("Time left")}</th><td /></tr></thead>
      <tbody>{[...rows].sort((a, b) => b.at - a.at).slice(0, MOST).map((row) => <Row key={row.id || `${row.vhost} ${row.name} ${row.at}`} row={row} refresh={refresh} />)}</tbody>
    </table>
    {rows.length > MOST && <p class="hint">{t("and {n} more", { n: rows.length - MOST })}</p>}
  </Section>
));
