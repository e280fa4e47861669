// SPDX-License-Identifier: Apache-2.0
// The search in the recent audit records of all nodes.
import { h } from "preact";
import { live } from "../../lib/live.jsx";
import { changeQuery } from "../../lib/route.js";
import { t } from "../../lib/text.js";
import { Chip, Search } from "../../parts/basics.jsx";

const SHOWN = 200;

// Swedish dates are written as in ISO 8601.
const localTime = (time) => new Date(time).toLocaleString("sv");

function Outcome({ outcome, count }) {
  const word = { done: t("Succeeded"), refused: t("Refused"), failed: t("Failed"), unknown: t("Unknown") }[outcome];
  if (outcome === "done") return <span class="quiet">{word}</span>;
  return <Chip kind="watch">{count > 1 ? `${word} ×${count}` : word}</Chip>;
}

const Missing = ({ node, reason }) => (
  <p class="hint bad lead" role="status">
    {reason === "too_old" ? t("{node} runs a version without an audit log.", { node }) : t("{node} does not answer, so its records are missing.", { node })}
  </p>
);

// Names are isolated, so that one with a right-to-left mark cannot reorder its neighbours.
function Record({ record }) {
  const { time, node, user, address, via, action, vhost, object, details } = record;
  const facts = [...(vhost ? [["vhost", vhost]] : []), ...Object.entries(details)];
  return (
    <tr>
      <td>{localTime(time)}<small>{node}</small></td>
      <td><bdi>{user}</bdi><small>{[via, address].filter(Boolean).join(" · ")}</small></td>
      <td><code>{action}</code></td>
      <td><bdi>{object}</bdi><small>{facts.map(([name, value]) => <span>{name}: <bdi>{value}</bdi></span>)}</small></td>
      <td><Outcome {...record} /></td>
    </tr>
  );
}

const Records = ({ records }) => (
  <table class="audit">
    <thead><tr><th>{t("Time")}</th><th>{t("User")}</th><th>{t("Action")}</th><th>{t("Object")}</th><th>{t("Outcome")}</th></tr></thead>
    <tbody>{records.map((record) => <Record key={`${record.node} ${record.time} ${record.seq}`} record={record} />)}</tbody>
  </table>
);

const sources = ({ query }) => ({ answer: `audit?${new URLSearchParams({ search: query.search || "", limit: SHOWN })}` });

export const Audit = live(sources, ({ answer: { records, missing_nodes: missing } = { records: [], missing_nodes: [] }, query, refusal }) => (
  <div>
    <h1 class="sr">{t("Audit log")}</h1>
    <div class="bar">
      <Search label={t("Search by user, action or object")} value={query.search} onInput={(search) => changeQuery({ search })} />
    </div>
    {refusal && <p class="hint bad lead" role="alert">{refusal.message}</p>}
    {missing.map((one) => <Missing {...one} />)}
    {records.length > 0 ? <Records records={records} /> : <p class="empty">{t("No recent record matches.")}</p>}
    <p class="hint">
      {records.length === SHOWN && <span>{t("These are the newest {n} matches.", { n: SHOWN })} </span>}
      {t("Each node keeps its newest records until its process ends. To keep all of them, set {key}.", { key: <code>log.audit.file</code> })}
    </p>
  </div>
), { takesRefusal: true });
