// SPDX-License-Identifier: Apache-2.0
// What needs a person, the worst first: the top of the overview.
import { Component, h } from "preact";
import { placeOf, tellFinding } from "../lib/findings.js";
import { time } from "../lib/format.js";
import { state } from "../lib/store.js";
import { t } from "../lib/text.js";
import { Mark } from "./icons.jsx";
import { missingVoters } from "./nodes.jsx";

const SHOWN = 5;
const NAMED = 3; // objects in a row that stands for many

// A trouble: {kind, mark: "need" or "watch", title, why} and, if there is a place to go, {href, action}.

class Objects extends Component {
  render({ finding, nameOf }, { showsAll }) {
    const shown = showsAll ? finding.objects : finding.objects.slice(0, NAMED);
    const more = t("and {n} more", { n: finding.count - shown.length });
    return (
      <span class="objects">
        {shown.map((one, i) => [i > 0 && ", ", <a href={placeOf(finding, one)?.href}>{nameOf(one)}</a>])}{" "}
        {finding.count > shown.length && (showsAll ? more : <button class="btn link" onClick={() => this.setState({ showsAll: true })}>{more}</button>)}
      </span>
    );
  }
}

const tellSince = ({ since, last_seen: seen }) =>
  (seen ? t("Since {time}, last seen at {seen}.", { time: time(since), seen: time(seen) }) : t("Since {time}.", { time: time(since) }));

function troubleOf(finding, hasVhosts) {
  const nameOf = ({ vhost, name }) => (vhost && hasVhosts && finding.object !== "vhost" ? t("{name} (vhost {vhost})", { name, vhost }) : name);
  const { mark, title, detail, advice } = tellFinding(finding, nameOf(finding));
  const why = `${detail} ${advice} ${tellSince(finding)}`;
  if (!finding.objects) return { kind: finding.kind, mark, title, why, ...placeOf(finding, finding) };
  const isOfReplicas = ["queue_unavailable", "queue_degraded"].includes(finding.kind);
  return { kind: finding.kind, mark, title, why: [why, <Objects key={finding.kind + finding.cause} finding={finding} nameOf={nameOf} />], ...(isOfReplicas && { href: "#/queues?view=unhealthy", action: t("Open queues") }) };
}

// A node that is down has a finding already.
function voterTroubles(nodes) {
  const names = missingVoters(nodes).filter((name) => !nodes.some((node) => node.name === name && !node.running)).join(", ");
  return names ? [{ kind: "voters", mark: "need", title: t("Missing etcd voters: {names}", { names }), why: t("If the voters lose their majority, nothing can be declared and no queue fails over.") }] : [];
}

const unreadData = ({ unread_rabbitmq_data: where }) => (where
  ? [{ kind: "import", mark: "watch", title: t("Found RabbitMQ data that has not been imported"), why: t("This broker does not read or change the users, queues and messages in {path}. To import them, start RabbitMQ on that data again and run tokkictl import-from. To dismiss this notice, move RabbitMQ's files elsewhere and restart.", { path: where }) }]
  : []);

// An empty list means that all is well, so a request that has failed must be in it.
export function findTroubles({ overview, nodes = [], vhosts, findings }) {
  const found = findings?.map((finding) => troubleOf(finding, !state.vhost && vhosts.length > 1))
    ?? [{ mark: "watch", title: t("Could not check for problems"), why: t("The request failed, so this list is incomplete.") }];
  return [...found.filter(({ mark }) => mark === "need"), ...voterTroubles(nodes), ...found.filter(({ mark }) => mark === "watch"), ...unreadData(overview)];
}

// For the top of an object's own page.
export const Findings = ({ findings }) => (
  <div>
    {findings.map((finding) => {
      const { mark, title, detail, advice } = tellFinding(finding);
      return <div class="because"><Mark kind={mark} /><p class="why"><strong>{title}.</strong> {detail} {advice} {tellSince(finding)}</p></div>;
    })}
  </div>
);

export class Attention extends Component {
  render({ rows }, { showsAll }) {
    if (!rows.length) return null;
    // The first row of each kind is never folded away, so one failure cannot hide another.
    const first = rows.filter(({ kind }, i) => i < SHOWN || rows.findIndex((row) => row.kind === kind) === i);
    return (
      <ul class="attn" aria-label={t("Needs attention")}>
        {(showsAll ? rows : first).map(({ mark, title, why, href, action }) => (
          <li>
            <Mark kind={mark} />
            <div class="say"><strong>{title}</strong><p>{why}</p></div>
            {href && <a class="btn link" href={href}>{action}</a>}
          </li>
        ))}
        {rows.length > first.length && (
          <li>
            <span />
            <button class="btn link rest" aria-expanded={String(Boolean(showsAll))} onClick={() => this.setState({ showsAll: !showsAll })}>
              {showsAll ? t("Show fewer") : t("{n} more", { n: rows.length - first.length })}
            </button>
          </li>
        )}
      </ul>
    );
  }
}
