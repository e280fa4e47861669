// SPDX-License-Identifier: Apache-2.0
// What a queue is set to and by whom, and what it holds.
import { Component, h } from "preact";
import { bytes, number } from "../lib/format.js";
import { tellValue } from "../lib/policy_keys.js";
import { isStream } from "../lib/reasons.js";
import { link } from "../lib/route.js";
import { may } from "../lib/store.js";
import { t } from "../lib/text.js";
import { address, Count, Section } from "./basics.jsx";

// ---- settings ----

function Source({ row: { source, key, policy }, vhost }) {
  if (source === "default") return <span>{t("Default")}</span>;
  if (source === "argument") return <span>{t("Argument")} <code>{key}</code></span>;
  const isOperators = source === "operator_policy";
  return <span>{isOperators ? t("Operator policy") : t("Policy")} <a href={link(isOperators ? "operator-policies" : "policies", vhost, policy)}>{policy}</a></span>;
}

const Value = ({ row }) => <span>{tellValue(row.setting, row.value) || '""'}</span>;

// The API's rows by their setting, each with the one in effect first: [[row, ...], ...]
function bySetting(queue, rows) {
  const limit = queue.delivery_limit;
  const hasLimit = rows.some((row) => row.setting === "delivery-limit" && row.in_effect);
  const defaults = typeof limit === "number" && !hasLimit ? [{ setting: "delivery-limit", value: limit, source: "default", in_effect: true }] : [];
  const groups = new Map();
  for (const row of [...rows, ...defaults].sort((a, b) => a.setting.localeCompare(b.setting) || b.in_effect - a.in_effect)) {
    groups.set(row.setting, [...(groups.get(row.setting) || []), row]);
  }
  return [...groups.values()];
}

const SettingRow = ({ rows, vhost }) => (
  <tr>
    <td class="name">{rows[0].setting}</td>
    <td>{rows.map((row) => <p>{row.in_effect ? <Value row={row} /> : <s class="quiet"><Value row={row} /></s>}</p>)}</td>
    <td class="quiet">
      {rows.map((row) => <p><Source row={row} vhost={vhost} />{!row.in_effect && ` (${rows[0].in_effect ? t("overridden") : t("no effect")})`}</p>)}
    </td>
  </tr>
);

function Settings({ queue, settings }) {
  const groups = bySetting(queue, settings);
  return (
    <Section title={t("Arguments and policies")}>
      {groups.length === 0 ? <p class="none">{t("This queue has no arguments, and no policy applies to it.")}</p> : (
        <table class="settings">
          <thead><tr><th>{t("Setting")}</th><th>{t("Value")}</th><th>{t("Set by")}</th></tr></thead>
          <tbody>{groups.map((rows) => <SettingRow key={rows[0].setting} rows={rows} vhost={queue.vhost} />)}</tbody>
        </table>
      )}
    </Section>
  );
}

// ---- what it holds ----

// Rows without a size split the row above them.
const PARTS = [
  { title: "Total", count: "messages", size: "message_bytes" },
  { title: "Ready", count: "messages_ready", size: "message_bytes_ready" },
  { title: "High priority", count: "messages_ready_high" },
  { title: "Normal priority", count: "messages_ready_normal" },
  { title: "Requeued", count: "messages_ready_returned" },
  { title: "Unacked", count: "messages_unacknowledged", size: "message_bytes_unacknowledged" },
  { title: "In memory", count: "messages_ram", size: "message_bytes_ram" },
  { title: "Persistent", count: "messages_persistent", size: "message_bytes_persistent" },
  { title: "On disk only", count: "messages_paged_out", size: "message_bytes_paged_out" },
  { title: "Dead letters in transit", count: "messages_dlx", size: "message_bytes_dlx" },
];

// Rows of zeros are folded away, but for the total.
class Contents extends Component {
  render({ queue }, { showsAll }) {
    const known = PARTS.filter(({ count }) => queue[count] !== undefined);
    const filled = known.filter(({ count }) => count === "messages" || queue[count] > 0);
    return (
      <div>
        <table class="contents">
          <thead><tr><td /><th class="num">{t("Messages")}</th><th class="num">{t("Body size")}</th></tr></thead>
          <tbody>
            {(showsAll ? known : filled).map(({ title, count, size }) => (
              <tr>
                <td class={size ? "" : "part"}>{t(title)}</td><td class="num"><Count value={queue[count]} /></td>
                <td class="num">{size && (queue[size] ? bytes(queue[size]) : <Count value={0} />)}</td>
              </tr>
            ))}
          </tbody>
        </table>
        {filled.length < known.length && (
          <button class="btn link" aria-expanded={String(Boolean(showsAll))} onClick={() => this.setState({ showsAll: !showsAll })}>
            {showsAll ? t("Hide zeros") : t("Show zeros")}
          </button>
        )}
      </div>
    );
  }
}

function Details({ queue }) {
  const owner = queue.owner_pid_details;
  const facts = [
    [t("Node"), queue.node && (may.monitor() ? <a href={link("nodes", queue.node)}>{queue.node}</a> : queue.node)],
    [t("Memory"), queue.memory !== undefined && bytes(queue.memory)],
    [t("Consumer capacity"), queue.consumers > 0 && !isStream(queue) && `${number(100 * queue.consumer_capacity)}%`],
    [t("Exclusive owner"), owner && <a href={link("connections", owner.name)}>{address(owner)}</a>],
  ];
  return (
    <Section title={t("Details")}>
      <dl class="props">{facts.filter(([, value]) => value).map(([title, value]) => [<dt>{title}</dt>, <dd>{value}</dd>])}</dl>
      {queue.messages !== undefined && !isStream(queue) && <Contents queue={queue} />}
    </Section>
  );
}

// settings: the API's rows. A node of an older version has none.
export const QueueSettings = ({ queue, settings }) => (
  <div class="two wide">
    {settings ? <Settings queue={queue} settings={settings} /> : <div />}
    <Details queue={queue} />
  </div>
);
