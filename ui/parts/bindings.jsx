// SPDX-License-Identifier: Apache-2.0
// The bindings of a queue or an exchange: as a picture, which fits any number of them, and as a table, which has them all.
import { Component, h } from "preact";
import { path, post, remove } from "../lib/api.js";
import { number, rate } from "../lib/format.js";
import { live, optional } from "../lib/live.jsx";
import { incoming, isUnavailable, shortCause } from "../lib/reasons.js";
import { permits } from "../lib/rights.js";
import { changeQuery, link, linkWith } from "../lib/route.js";
import { rateOf } from "../lib/samples.js";
import { t } from "../lib/text.js";
import { AddBinding } from "./add_binding.jsx";
import { Choice, Section, SkipList } from "./basics.jsx";
import { Pager } from "./list.jsx";
import { RoutePicture } from "./route_picture.jsx";
import { act } from "./tray.jsx";

const MOST_BOXES = 7; // on one side of the picture
const MOST_LINES = 3; // between two boxes
const ROWS = 200; // of the table
const BUSIEST = 100; // so many queues are asked for their rates
const TYPES = 500; // so many exchanges are asked for their types

export const exchangeName = (name) => name || t("(default)");
const pathName = (exchange) => exchange || "amq.default";
export const exchangeLink = (vhost, name) => link("exchanges", vhost, pathName(name));

/* What a view with bindings asks the API, for its `sources`. The answers are props of <Bindings>. */
export function bindingSources(kind, vhost, name, query) {
  const page = `?page=${(query.bindings === "table" && query.bindings_page) || 1}&page_size=${ROWS}&sort=messages_per_second&sort_reverse=true&missing_as_zero=true`;
  if (kind === "queue") return { into: path`queues/${vhost}/${name}/bindings` + page };
  // Every queue is bound to the default exchange; nobody wants to read that.
  if (name === "amq.default") return {};
  return { into: path`exchanges/${vhost}/${name}/bindings/destination` + page, outOf: path`exchanges/${vhost}/${name}/bindings/source` + page };
}

// ---- what the picture shows ----

const keyOf = ({ routing_key: key, arguments: args = {} }) =>
  [key, ...Object.entries(args).map(([name, value]) => `${name}=${typeof value === "object" ? JSON.stringify(value) : value}`)].filter(Boolean).join(" ");

const linesOf = (bindings) => {
  const lines = bindings.map((binding) => ({ key: keyOf(binding), rate: binding.messages_per_second }));
  const rest = lines.length - MOST_LINES;
  return rest > 0 ? [...lines.slice(0, MOST_LINES - 1), { key: t("and {n} more", { n: rest + 1 }) }] : lines;
};

// By powers of ten: else boxes would change their places every 5 s.
// Most bindings have no rate of their own. What arrives at their queue, `arriving`, stands in for it.
const speedOf = ({ bindings }) => Math.ceil(Math.log10(1 + Math.max(...bindings.map(({ messages_per_second: speed, arriving = 0 }) => speed ?? arriving))));

// Bindings by the object at their other end: [{kind, name, bindings}, ...]. The busiest come first, the default exchange last.
function group(bindings, end) {
  const groups = new Map();
  for (const binding of bindings) {
    const kind = end === "source" ? "exchange" : binding.destination_type;
    const key = kind + binding[end];
    if (!groups.has(key)) groups.set(key, { kind, name: binding[end], bindings: [] });
    groups.get(key).bindings.push(binding);
  }
  return [...groups.values()].sort((a, b) => (a.name === "") - (b.name === "") || speedOf(b) - speedOf(a) || (a.name < b.name ? -1 : 1));
}

const boxOf = ({ kind, name, bindings = [] }, vhost) => ({
  kind, name: kind === "exchange" ? exchangeName(name) : name, lines: linesOf(bindings),
  href: kind === "exchange" ? exchangeLink(vhost, name) : link("queues", vhost, name),
});

// So many that they fit, and a way to the others. `all`: how many bindings there are.
function fold(groups, all, vhost) {
  if (groups.length <= MOST_BOXES) return groups.map((one) => boxOf(one, vhost));
  const shown = groups.slice(0, MOST_BOXES - 1);
  const n = all - shown.reduce((sum, { bindings }) => sum + bindings.length, 0);
  return [...shown.map((one) => boxOf(one, vhost)), { kind: "queue", isMore: true, name: t("and {n} more", { n }), href: linkWith({ bindings: "table" }), lines: [{}] }];
}

// ---- what is known of the other ends ----

const escape = (name) => name.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
// Only these, and no mistake when one is gone. The API's patterns end at 1,000 bytes.
const named = (where, names) => {
  const pattern = `^(${[...names].sort().map(escape).join("|")})$`;
  const columns = "name,type,state,messages,messages_ready,consumers,polled,growth_cause,message_stats";
  return names.length && new TextEncoder().encode(pattern).length < 900
    ? optional(`${where}?page=1&page_size=${2 * MOST_BOXES}&use_regex=true&name=${encodeURIComponent(pattern)}&columns=${columns}`) : null;
};

const deadLetterExchange = (queue) =>
  queue.arguments["x-dead-letter-exchange"] ?? (queue.effective_policy_definition || {})["dead-letter-exchange"];
const deadLetterKey = (queue) =>
  queue.arguments["x-dead-letter-routing-key"] ?? (queue.effective_policy_definition || {})["dead-letter-routing-key"];

// Where messages go that are not bound to go anywhere: dead letters of a queue, what an exchange cannot route.
function asideOf(kind, object) {
  if (kind === "exchange") {
    const other = object.arguments["alternate-exchange"];
    return other === undefined ? null : { kind: "exchange", name: other, why: t("not routed") };
  }
  const [exchange, key] = [deadLetterExchange(object), deadLetterKey(object)];
  if (exchange === undefined) return null;
  return exchange === "" && key ? { kind: "queue", name: key, why: t("dead letters") } : { kind: "exchange", name: exchange, why: t("dead letters") };
}

function pictureSources({ kind, object, into, outOf }) {
  const { vhost } = object;
  const aside = asideOf(kind, object);
  const sources = group(into.items, "source").slice(0, MOST_BOXES);
  const targets = [...group(outOf.items, "destination").slice(0, MOST_BOXES), ...(aside ? [aside] : [])];
  const feeds = kind === "queue" ? sources.filter(({ name }) => name) : [];
  return {
    exchanges: path`exchanges/${vhost}` + `?page=1&page_size=${TYPES}&columns=name,type`,
    queues: named(path`queues/${vhost}`, targets.filter((one) => one.kind === "queue").map(({ name }) => name)),
    ...Object.fromEntries(feeds.map(({ name }) => [`feeds of ${name}`, optional(path`exchanges/${vhost}/${name}/bindings/destination` + `?page=1&page_size=${ROWS}`)])),
  };
}

const Picture = live(pictureSources, ({ kind, object, into, outOf, exchanges, queues, ...rest }) => {
  const { vhost } = object;
  const types = new Map((exchanges ? exchanges.items : []).map(({ name, type }) => [exchangeName(name), type]));
  const found = new Map((queues ? queues.items : []).map((queue) => [queue.name, queue]));
  const down = { note: t("unavailable"), mark: "need" };
  const tell = (box) => {
    const queue = box.kind === "queue" && found.get(box.name);
    if (box.kind === "exchange") return { ...box, note: types.get(box.name) || (box.name === exchangeName("") ? "direct" : "") };
    if (queue && isUnavailable(queue)) return { ...box, ...down };
    if (!queue || queue.messages === undefined) return box;
    const cause = shortCause(queue);
    const messages = t("{n} {n:message|messages}", { n: queue.messages });
    if (cause) return { ...box, note: [`${messages}, ${cause}`, `${number(queue.messages)}: ${cause}`], mark: "watch" };
    return { ...box, note: incoming(queue) > 0 ? [`${messages}, ${t("{n}/s in", { n: rate(incoming(queue)) })}`, messages] : messages };
  };
  const feedsOf = (name) => {
    const answer = rest[`feeds of ${name}`];
    return answer ? fold(group(answer.items, "source"), answer.total_count, vhost).map(tell) : [];
  };
  const aside = asideOf(kind, object);
  const speed = kind === "queue" ? incoming(object) : rateOf(object.message_stats, "publish_in");
  const centre = { kind, name: kind === "queue" ? object.name : exchangeName(object.name), note: t("{n}/s in", { n: rate(speed) }), rate: speed, lines: [], ...(isUnavailable(object) && down) };
  return (
    <RoutePicture centre={centre}
      into={fold(group(into.items, "source"), into.total_count, vhost).map((box) => ({ ...tell(box), feeds: feedsOf(box.name) }))}
      outOf={[
        ...fold(group(outOf.items, "destination"), outOf.total_count, vhost).map(tell),
        ...(aside ? [{ ...tell(boxOf(aside, vhost)), lines: [{ key: aside.why }], isAside: true }] : []),
      ]} />
  );
}, { isEager: true });

// ---- busy queues first ----

const busyOf = (queues) => new Map((queues ? queues.items : []).map((queue) => [queue.name, incoming(queue)]).filter(([, speed]) => speed > 0));

// When an exchange has more bindings than were read, those of the busiest queues are asked for one by one.
function unreadSources({ object: { vhost, name }, outOf, busiest }) {
  const unread = outOf.total_count > outOf.items.length ? [...busyOf(busiest).keys()].slice(0, 2 * MOST_BOXES).sort() : [];
  return Object.fromEntries(unread.filter((queue) => !outOf.items.some(({ destination }) => destination === queue))
    .map((queue) => [`to ${queue}`, optional(path`bindings/${vhost}/e/${name}/q/${queue}`)]));
}

const RankedPicture = live(unreadSources, ({ kind, object, into, outOf, busiest, ...rest }) => {
  const busy = busyOf(busiest);
  const more = Object.keys(unreadSources({ object, outOf, busiest })).flatMap((name) => rest[name] || []);
  const items = [...outOf.items, ...more].map((one) => ({ ...one, arriving: one.destination_type === "queue" ? busy.get(one.destination) : 0 }));
  return <Picture kind={kind} object={object} into={into} outOf={{ ...outOf, items }} />;
}, { isEager: true });

const busySources = ({ object, outOf }) => ({
  busiest: outOf.total_count > MOST_BOXES
    ? optional(path`queues/${object.vhost}` + `?page=1&page_size=${BUSIEST}&sort=message_stats.publish_details.rate&sort_reverse=true&missing_as_zero=true&columns=name,message_stats.publish_details`) : null,
});
const BusyPicture = live(busySources, RankedPicture);

// ---- the table ----

const where = ({ vhost, source, destination, destination_type: type }) =>
  path`bindings/${vhost}/e/${pathName(source)}/` + (type === "queue" ? "q" : "e") + path`/${destination}`;

async function unbind(binding, refresh) {
  const { source, destination, routing_key: key, arguments: args, properties_key: id } = binding;
  const undo = () => act(() => post(where(binding), { routing_key: key, arguments: args }), t("Restored the binding from {source} to {destination}", { source, destination })).then(refresh);
  if (await act(() => remove(where(binding) + path`/${id}`), t("Unbound {destination} from {source}", { source, destination }), undo)) refresh();
}

const End = ({ vhost, kind, name }) =>
  kind === "queue" ? <a href={link("queues", vhost, name)}>{name}</a> : <a href={exchangeLink(vhost, name)}>{exchangeName(name)}</a>;

const Row = ({ binding, isInto, refresh }) => (
  <tr>
    <td class="name">
      {isInto ? <End vhost={binding.vhost} kind="exchange" name={binding.source} /> : <End vhost={binding.vhost} kind={binding.destination_type} name={binding.destination} />}
    </td>
    <td class="quiet">{isInto ? t("exchange") : t(binding.destination_type)}</td>
    <td class="held mono">{keyOf(binding)}</td>
    <td class={binding.messages_per_second === undefined ? "" : "num total rate"}>{binding.messages_per_second === undefined ? "" : rate(binding.messages_per_second)}</td>
    <td class="num time">{binding.source && <button class="btn link" onClick={() => unbind(binding, refresh)}>{t("Unbind")}</button>}</td>
  </tr>
);

const Table = ({ title, answer, isInto, refresh }) => (
  <div>
    <SkipList count={answer.items.length} />
    <table class="cons fold">
      <thead><tr><th>{title}</th><th>{t("Type")}</th><th>{t("Routing key and arguments")}</th><th class="num">{t("Messages /s")}</th><td /></tr></thead>
      <tbody>
        {group(answer.items, isInto ? "source" : "destination").map(({ bindings }) => bindings.map((binding) => (
          <Row key={where(binding) + binding.properties_key} binding={binding} isInto={isInto} refresh={refresh} />
        )))}
      </tbody>
    </table>
    {answer.page_count > 1 && <Pager answer={answer} name="bindings_page" />}
  </div>
);

// ---- the whole ----

const NONE = { items: [], total_count: 0, page_count: 0 };

/* Props: kind ("queue" or "exchange"), object (the API's answer for it), into and outOf (see bindingSources), query (of the
 * address) and refresh(). */
export class Bindings extends Component {
  render({ kind, object, into = NONE, outOf = NONE, query, refresh }, { isAdding }) {
    const all = into.total_count + outOf.total_count;
    const isTable = query.bindings === "table";
    const isMeasured = [...into.items, ...outOf.items].some(({ messages_per_second: speed }) => speed > 0);
    const open = (on) => () => this.setState({ isAdding: on });
    const mayBind = permits(kind === "queue" ? "write" : "read", object.vhost, object.name);
    const end = [
      all > 0 && <Choice label={t("Show bindings as")} value={isTable ? "table" : ""} choices={[["", t("Diagram")], ["table", t("Table")]]}
        onChange={(one) => changeQuery({ bindings: one, bindings_page: "" })} />,
      !isAdding && <button class="btn" disabled={!mayBind} onClick={open(true)}>{t("Add binding")}</button>,
    ];
    return (
      <Section title={t("Bindings")} aside={isMeasured && !isTable && <span class="wide-only">{t("thicker lines carry more messages")}</span>} end={end}>
        {isAdding && <AddBinding kind={kind} object={object} onClose={open(false)} />}
        {!all && <p class="empty">{kind === "queue" ? t("No exchange routes to this queue.") : t("Nothing is bound to this exchange, so no queue gets its messages.")}</p>}
        {all > 0 && !isTable && <BusyPicture kind={kind} object={object} into={into} outOf={outOf} />}
        {isTable && into.items.length > 0 && <Table title={t("From")} answer={into} isInto refresh={refresh} />}
        {isTable && outOf.items.length > 0 && <Table title={t("To")} answer={outOf} refresh={refresh} />}
      </Section>
    );
  }
}
