// SPDX-License-Identifier: Apache-2.0
// Which queues a policy would match, and what they would lose when it is saved.
import { h } from "preact";
import { bytes, duration, number } from "../../lib/format.js";
import { link } from "../../lib/route.js";
import { t } from "../../lib/text.js";
import { Section, SkipList } from "../../parts/basics.jsx";
import { Mark } from "../../parts/icons.jsx";

const Effect = ({ kind, title, children }) => <div class="effect"><Mark kind={kind} /><p><strong>{title}</strong> <span class="quiet">{children}</span></p></div>;

// Whether a queue or several: "orders.notify is over the new limit."
const who = (matches) => (matches.length === 1 ? matches[0].name : t("{n} queues", { n: matches.length }));
const sumOf = (matches, name) => matches.reduce((all, match) => all + (match[name] || 0), 0);

const LOST = [
  "{n:The oldest message is|The {n} oldest messages are} dropped when you save. This cannot be undone.",
  "At least {size} of the oldest messages are dropped when you save. This cannot be undone.",
];
const KEPT = [
  "{n:The oldest message goes|The {n} oldest messages go} to the dead letter exchange when you save.",
  "At least {size} of the oldest messages go to the dead letter exchange when you save.",
];

const Dropped = ({ matches, isLost }) => {
  const isKnown = matches.every((match) => match.messages_dropped !== null);
  const values = { n: sumOf(matches, "messages_dropped"), size: bytes(sumOf(matches, "message_bytes_dropped_at_least")) };
  return (
    <Effect kind={isLost ? "need" : "watch"} title={t("{who} {n:is|are} over the new limit.", { who: who(matches), n: matches.length })}>
      {t((isLost ? LOST : KEPT)[isKnown ? 0 : 1], values)}
    </Effect>
  );
};

const Expired = ({ matches }) => (
  <Effect kind="need" title={t("{who} {n:has|have} no consumer.", { who: who(matches), n: matches.length })}>
    {t("If unused, {n:it is|they are} deleted after {time}, along with {messages} messages.",
      { n: matches.length, time: duration(matches[0].seconds_to_deletion), messages: sumOf(matches, "messages") })}
  </Effect>
);

function Effects({ matches: all }) {
  const unknown = all.filter(({ messages }) => messages === null);
  const matches = all.filter(({ messages }) => messages !== null);
  const streams = matches.filter((match) => match.messages_dropped === null && !match.message_bytes_dropped_at_least);
  const over = matches.filter((match) => match.message_bytes_dropped_at_least > 0 || match.messages_dropped > (match.dead_letters_dropped || 0));
  const waiting = matches.filter((match) => match.dead_letters_dropped > 0);
  const lost = over.filter((match) => match.dead_letter_exchange === null);
  const kept = over.filter((match) => match.dead_letter_exchange !== null);
  const expired = matches.filter((match) => typeof match.seconds_to_deletion === "number");
  return (
    <div>
      {unknown.length > 0 && (
        <Effect kind="need" title={t("The length of {who} is unknown.", { who: who(unknown) })}>{t("A node does not answer. The policy takes effect there when the node is back.")}</Effect>
      )}
      {streams.length > 0 && (
        <Effect kind="need" title={t("The retention of {who} gets shorter.", { who: who(streams) })}>{t("Segments beyond it are deleted when you save. This cannot be undone.")}</Effect>
      )}
      {waiting.length > 0 && (
        <Effect kind="need" title={t("Dead letters wait in {who}.", { who: who(waiting) })}>{t("They are no longer kept when you save. This cannot be undone.")}</Effect>
      )}
      {lost.length > 0 && <Dropped matches={lost} isLost />}
      {kept.length > 0 && <Dropped matches={kept} />}
      {expired.length > 0 && <Expired matches={expired} />}
    </div>
  );
}

// The part of a name that the pattern fits.
function Marked({ name, pattern }) {
  let found = null;
  try {
    found = pattern && name.match(new RegExp(pattern));
  } catch {} // the broker's expressions can do more than a browser's
  if (!found || !found[0]) return <span>{name}</span>;
  return <span>{name.slice(0, found.index)}<mark>{found[0]}</mark>{name.slice(found.index + found[0].length)}</span>;
}

const After = ({ after, name, others }) => {
  if (after === name) return name.length > 1 ? name : t("this policy");
  const other = others.find((policy) => policy.name === after);
  return other ? t("{name} (priority {priority})", other) : after || t("none");
};

/* Props: answer (of the preview), pattern, name (of the policy), others (policies of its kind), isUnfinished */
export function Matches({ answer, vhost, pattern, name, others, isUnfinished }) {
  if (!answer) return <section />;
  const { matches, queue_count: queues, exchange_count: exchanges } = answer;
  const elsewhere = matches.filter((match) => match.policy_after !== name).length;
  const total = queues + exchanges;
  return (
    <Section title={exchanges && !queues ? t("{n} {n:exchange matches|exchanges match}", { n: exchanges }) : t("{n} {n:queue matches|queues match}", { n: queues })}
      aside={[exchanges > 0 && queues > 0 && t("and {n} {n:exchange|exchanges}", { n: exchanges }), elsewhere > 0 && t("{n} {n:keeps|keep} another policy", { n: elsewhere })].filter(Boolean).join(", ")}>
      <Effects matches={matches} />
      {total === 0 && <p class="none">{t("No names match.")}</p>}
      <SkipList count={matches.length} />
      {total > 0 && (
        <div class={isUnfinished ? "preview stale" : "preview"} tabIndex="0" role="region" aria-label={t("Matching queues and exchanges")}>
          <table>
            <thead><tr><th>{t("Name")}</th><th class="num">{t("Messages")}</th><th class="pad">{t("Policy after saving")}</th></tr></thead>
            <tbody>
              {matches.map((match) => (
                <tr key={match.type + match.name}>
                  <td class="name"><a href={link(`${match.type}s`, vhost, match.name)}><Marked name={match.name} pattern={pattern} /></a></td>
                  <td class="num">{typeof match.messages === "number" ? number(match.messages) : <span class="quiet">{match.type === "queue" ? t("unknown") : t("exchange")}</span>}</td>
                  <td class="pad quiet"><After after={match.policy_after} name={name} others={others} /></td>
                </tr>
              ))}
            </tbody>
          </table>
          {total > matches.length && <p class="hint">{t("and {n} more", { n: total - matches.length })}</p>}
        </div>
      )}
    </Section>
  );
}
