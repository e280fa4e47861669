// SPDX-License-Identifier: Apache-2.0
// The messages of a queue: looked at without taking them; chosen ones, all that a filter takes, or all are moved,
// copied or deleted by a job of the broker.
import { Component, h } from "preact";
import { get, path, post } from "../lib/api.js";
import { onChange } from "../lib/changes.js";
import { bytes, time } from "../lib/format.js";
import { isStream } from "../lib/reasons.js";
import { permits } from "../lib/rights.js";
import { t } from "../lib/text.js";
import { Search, Section, SkipList } from "./basics.jsx";
import { Danger } from "./danger.jsx";
import { DeathReasons } from "./death_reasons.jsx";
import { GetMessages } from "./get_messages.jsx";
import { NameField } from "./name_field.jsx";
import { Message } from "./payload.jsx";
import { RequestForm } from "./request_form.jsx";
import { act, noteJob } from "./tray.jsx";

const COUNT = 50;
const SHOWN_BYTES = 50000;
const TYPING_MS = 250;

// What a consumer has is its own: it cannot be moved or deleted.
const isWaiting = ({ state }) => state !== "unacknowledged";
const hasDied = ({ properties }) => properties?.headers?.["x-death"];

function tellTime({ due_at: due, properties }) {
  if (due) return time(due);
  return properties?.timestamp ? time(properties.timestamp * 1000) : "";
}

const Row = ({ message, isOpen, isPicked, onOpen, onPick }) => (
  <tr class={isOpen ? "on" : ""} onClick={onOpen}>
    <td onClick={(e) => e.stopPropagation()}>
      {onPick && isWaiting(message) && <input type="checkbox" checked={isPicked} onChange={onPick} aria-label={t("Select message {n}", { n: message.position })} />}
    </td>
    <td class="num quiet">{message.position}</td>
    <td class="pad"><button class="pick" aria-pressed={String(isOpen)}>{message.routing_key || "–"}</button></td>
    <td class="quiet">{!isWaiting(message) ? t("unacked") : tellTime(message)}</td>
    <td class="num nowrap">{bytes(message.payload_bytes || 0)}</td>
  </tr>
);

// By what an action is for: the ticked messages, those that the filter takes, or all.
const SCOPES = {
  picked: (n) => ({
    move: t("Move"), copy: t("Copy"), drop: t("Delete"), loss: t("Delete {n} {n:message|messages}", { n }), hint: t("{n} {n:message is|messages are} selected.", { n }),
    back: t("Return selected"), backCost: t("Return {n} dead {n:letter|letters}", { n }),
  }),
  filtered: (_, filter) => ({
    move: t("Move matching"), copy: t("Copy matching"), drop: t("Delete matching"), loss: t("Delete every match in the queue"),
    hint: t("This applies to every ready message in the queue that matches “{filter}”, not only to those shown.", { filter }),
    back: t("Return matching"), backCost: t("Return every match in the queue"),
  }),
  all: (n) => ({
    move: t("Move all"), copy: t("Copy all"), drop: t("Delete all"), loss: t("Delete all {n} {n:message|messages}", { n }),
    hint: t("This applies to every ready message in the queue: {n} at the moment.", { n }),
    back: t("Return dead letters"), backCost: t("Return every dead letter in the queue"),
  }),
};

const QueueEntry = (props, { form }) => (
  <NameField what="queues" width="h" value={form.state.values.name} error={form.state.wrong.name} onInput={(text) => form.change("name", text)} {...props} />
);

// Such a queue confirms a message although it drops that one or an older one.
async function mayDrop(vhost, name) {
  const rows = (await get(path`queues/${vhost}/${name}/settings`)).filter((row) => row.in_effect);
  const value = (setting) => rows.find((row) => row.setting.replace(/^x-/, "") === setting)?.value;
  const isLimited = value("max-length") !== undefined || value("max-length-bytes") !== undefined;
  return Boolean(value("message-deduplication")) || (isLimited && (value("overflow") || "drop-head") === "drop-head");
}

// Where moved or copied messages go. The first try to a queue that may drop them only warns.
class Destination extends Component {
  async send({ name }) {
    if (name !== this.state.warnedOf && await mayDrop(this.props.vhost, name)) {
      this.setState({ warnedOf: name });
      throw Object.assign(new Error(), { isWarning: true });
    }
    return this.props.send(name);
  }

  explain({ status, isWarning }, { name }) {
    if (isWarning) return { name: t("{name} has a length limit or deduplication, so it may drop messages.", { name }) };
    return status === 404 && { name: t("There is no queue {name} in this virtual host.", { name }) };
  }

  render({ action, words, vhost, close }, { warnedOf }) {
    return (
      <RequestForm kind="form-inline" start={{ name: "" }} needs={{ name: t("Enter a name") }} blamed="name" button={words[action]}
        loss={({ name }) => name === warnedOf && t("Continue and risk losing messages")} send={(values) => this.send(values)}
        explain={this.explain} onDone={close} onCancel={close}>
        <QueueEntry vhost={vhost} title={action === "move" ? t("Move to queue") : t("Copy to queue")} hint={words.hint} />
      </RequestForm>
    );
  }
}

const tellNone = ({ name, messages_delayed: n }) => (n
  ? t("No message is ready. {n} delayed {n:message is|messages are} waiting.", { n }) : t("{queue} is empty.", { queue: name }));

export class Messages extends Component {
  constructor(props) {
    super(props);
    this.state = { messages: [], picked: new Set(), filter: "", listed: "", start: "ready", open: 0 };
  }

  componentDidMount() {
    this.leave = onChange(() => this.load(this.from, { keepsChoice: true }));
    this.load();
  }

  // A list that is being read stays as it is. An empty one follows the queue.
  componentDidUpdate(before) {
    const { queue } = this.props;
    const { messages, filter, isRead } = this.state;
    if (queue !== before.queue && queue.messages > 0 && isRead && !messages.length && !filter) this.load();
  }

  componentWillUnmount() {
    this.leave();
    clearTimeout(this.timer);
    this.turn = null;
  }

  where(what) {
    const { vhost, name } = this.props.queue;
    return path`queues/${vhost}/${name}/` + what;
  }

  // `listed` is the filter that the list was read with. Actions use that one, so that they do what the reader sees.
  async load(from = this.state.start, { keepsChoice = false } = {}) {
    const { filter, start } = this.state;
    const turn = this.turn = {};
    const search = new URLSearchParams({ count: COUNT, truncate: SHOWN_BYTES, filter, from });
    const { messages = [], next, refusal } = await get(`${this.where("browse")}?${search}`).catch((error) => ({ refusal: error }));
    if (turn !== this.turn) return;
    if (!refusal && !messages.length && from !== "" && (from !== start || (from === "ready" && !filter))) {
      this.load(from === start ? "" : start); // consumers have all, or this part of the queue has gone
      return;
    }
    if (from === "end") messages.reverse();
    const kept = keepsChoice ? messages : [];
    const opened = this.state.messages[this.state.open]?.position;
    this.from = from === "" ? start : from;
    this.setState({
      messages, next, refusal, listed: filter, isRead: true, open: Math.max(0, kept.findIndex(({ position }) => position === opened)),
      picked: new Set(kept.filter(isWaiting).map(({ position }) => position).filter((position) => this.state.picked.has(position))),
    });
  }

  search(filter) {
    this.setState({ filter });
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.load(), TYPING_MS);
  }

  pick(position) {
    const picked = new Set(this.state.picked);
    if (!picked.delete(position)) picked.add(position);
    this.setState({ picked });
  }

  pickAll(isPicked) {
    this.setState({ picked: new Set(isPicked ? this.state.messages.filter(isWaiting).map(({ position }) => position) : []) });
  }

  total() {
    return this.props.queue.messages_ready;
  }

  // Which messages an action is for, as the broker is told and in words.
  scope() {
    const { picked, listed } = this.state;
    if (picked.size) return { choice: { positions: [...picked] }, words: SCOPES.picked(picked.size) };
    return listed ? { choice: { filter: listed }, words: SCOPES.filtered(0, listed) } : { choice: {}, words: SCOPES.all(this.total()) };
  }

  async start(what, order) {
    noteJob(await post(this.where(what), order));
  }

  // A form keeps the scope that it was opened with: ticks that go meanwhile must not widen it to the whole queue.
  renderActions() {
    const { queue } = this.props;
    const { picked, messages, filter, listed } = this.state;
    const scope = this.scope();
    const isOff = !permits("read", queue.vhost, queue.name) || filter !== listed || !(picked.size || (listed ? messages.length : queue.messages_ready));
    const maySend = permits("write", queue.vhost, "amq.default");
    return (
      <div class="end">
        {messages.some(hasDied) && (
          <Danger key={`return ${JSON.stringify(scope.choice)}`} title={scope.words.back} loss={scope.words.backCost} onArm={this.props.refresh} disabled={isOff}
            onClick={() => act(() => this.start("return-dead-letters", scope.choice))} />
        )}
        {["move", "copy"].map((action) => (
          <button class="btn" disabled={isOff || !maySend} onClick={() => this.setState({ order: { action, ...scope }, isGetting: false })}>{scope.words[action]}</button>
        ))}
        <Danger key={JSON.stringify(scope.choice)} title={scope.words.drop} loss={scope.words.loss} onArm={this.props.refresh} disabled={isOff}
          onClick={() => act(() => this.start("jobs", { action: "delete", ...scope.choice }))} />
      </div>
    );
  }

  renderList({ messages, next, picked, open }) {
    const canPick = !isStream(this.props.queue);
    const count = messages.filter(isWaiting).length;
    return (
      <div class="msgs">
        <div class="list">
          <SkipList count={messages.length} />
          <table>
            <thead><tr>
              <th>{canPick ? <input type="checkbox" aria-label={t("Select all shown")} checked={count > 0 && picked.size === count} disabled={!count} onChange={(e) => this.pickAll(e.target.checked)} /> : <span class="sr">{t("Messages")}</span>}</th>
              <th class="num">{canPick ? "#" : t("Offset")}</th><th class="pad">{t("Routing key")}</th><th>{messages[0].due_at ? t("Due") : messages.some((one) => isWaiting(one) && one.properties?.timestamp) ? t("Timestamp") : t("State")}</th><th class="num">{t("Size")}</th>
            </tr></thead>
            <tbody>
              {messages.map((message, i) => (
                <Row key={message.position} message={message} isOpen={i === open} isPicked={picked.has(message.position)}
                  onOpen={() => this.setState({ open: i })} onPick={canPick && (() => this.pick(message.position))} />
              ))}
            </tbody>
          </table>
          {next && <p class="more"><button class="btn link" onClick={() => this.load(next)}>{t("Next {n}", { n: COUNT })}</button></p>}
        </div>
        {messages[open] && !messages[open].unreadable ? <Message message={messages[open]} /> : <p class="msg quiet">{t("This message cannot be read.")}</p>}
      </div>
    );
  }

  render({ queue }, state) {
    const { messages, refusal, filter, order, isGetting, isRead, start } = state;
    return (
      <Section title={t("Messages")} aside={!isGetting && t("Browsing does not remove them from the queue.")} end={!isStream(queue) &&
        <button class="btn" aria-expanded={String(Boolean(isGetting))} disabled={!permits("read", queue.vhost, queue.name)}
          onClick={() => this.setState({ isGetting: !isGetting, order: null })}>{t("Get messages")}</button>
      }>
        {isGetting && <GetMessages queue={queue} truncate={SHOWN_BYTES} close={() => this.setState({ isGetting: false })} />}
        <div class="bar">
          <select aria-label={t("Start at")} value={start} onChange={(e) => { this.setState({ start: e.target.value }); this.load(e.target.value); }}>
            <option value="ready">{isStream(queue) ? t("From the oldest") : t("From the first ready")}</option>
            {!isStream(queue) && <option value="">{t("From the first unacked")}</option>}
            <option value="end">{t("From the newest")}</option>
          </select>
          <Search label={t("Routing key, header or text")} value={filter} onInput={(text) => this.search(text)} />
          {messages.some(hasDied) && <DeathReasons address={this.where("dead-letter-reasons")} filter={filter} onChoose={(text) => this.search(text)} />}
          <button class="btn plain" onClick={() => this.load()}>{t("Refresh")}</button>
          {!isStream(queue) && this.renderActions()}
        </div>
        {order && (
          <Destination key={order.action + JSON.stringify(order.choice)} action={order.action} words={order.words} vhost={queue.vhost} close={() => this.setState({ order: null })}
            send={(destination) => this.start("jobs", { action: order.action, ...order.choice, destination })} />
        )}
        {refusal && <p class="empty" role="alert">{refusal.message}</p>}
        {messages.length > 0 && this.renderList(state)}
        {isRead && !refusal && !messages.length && <p class="empty">{filter ? t("No messages match.") : tellNone(queue)}</p>}
      </Section>
    );
  }
}
