// SPDX-License-Identifier: Apache-2.0
// Publishes a message by hand. Before that it shows where the message would go, and why.
import { Component, h } from "preact";
import { ask, path, post } from "../lib/api.js";
import { link } from "../lib/route.js";
import { findRefusedRow, settingMistake, settingsObject } from "../lib/settings.js";
import { t } from "../lib/text.js";
import { Choice } from "./basics.jsx";
import { exchangeName } from "./bindings.jsx";
import { Dialog } from "./dialog.jsx";
import { Check, Field, Settings } from "./form.jsx";
import { Mark } from "./icons.jsx";
import { Pairs, pairsObject } from "./pairs.jsx";
import { tooLong } from "./request_form.jsx";

const PAUSE_MS = 150; // after the last key

const PROPERTIES = {
  content_type: { hint: "application/json" },
  correlation_id: {},
  reply_to: { hint: "queue" },
  expiration: { hint: "milliseconds" },
  priority: { kind: "number", hint: "0 to 255" },
  message_id: {},
  timestamp: { kind: "number", hint: "Unix time in seconds" },
  type: {},
  app_id: {},
  user_id: {},
  content_encoding: { hint: "gzip" },
};

// ---- where it would go ----

// "binding order.* → orders: binding order.created": the exchange itself needs no name.
const Step = ({ step, isFirst }) => (
  <span>
    {!isFirst && ` → ${exchangeName(step.source)}: `}
    {step.by === "binding" ? t("binding") : step.by === "queue name" ? t("queue name") : t("unroutable, sent to the alternate exchange")}
    {step.routing_key && [" ", <code>{step.routing_key}</code>]}
  </span>
);

// Ways by the queue that they lead to: [[queue, ways], ...]
function byQueue(ways) {
  const queues = new Map();
  for (const way of ways) queues.set(way.queue, [...(queues.get(way.queue) || []), way]);
  return [...queues];
}

const Goals = ({ ways, vhost, isTyped }) => {
  const queues = byQueue(ways);
  if (!queues.length && !isTyped) return <p class="quiet">{t("An empty routing key reaches no queue.")}</p>;
  if (!queues.length) return <p class="because"><Mark kind="watch" /><span>{t("No binding matches, so it would reach no queue.")}</span></p>;
  return (
    <ul class="goals">
      {queues.map(([queue, all]) => (
        <li>
          <a href={link("queues", vhost, queue)}>{queue}</a>
          {all.map(({ path: steps }) => <p class="quiet">{steps.map((step, i) => <Step step={step} isFirst={i === 0} />)}</p>)}
        </li>
      ))}
    </ul>
  );
};

// ---- the form ----

/* Props: vhost, exchange ("": the default one), queue (publish to this queue, through the default exchange), and onClose()
 * (shows a button for it). */
export class Publish extends Component {
  constructor(props) {
    super(props);
    this.state = { key: props.queue || "", payload: "", encoding: "string", isPersistent: true, properties: [], headers: [], ways: null, result: null, wrong: {} };
    this.where = path`exchanges/${props.vhost}/${props.exchange || "amq.default"}`;
    this.submit = this.submit.bind(this);
  }

  componentDidMount() {
    if (!this.props.queue) this.explain();
  }

  componentWillUnmount() {
    clearTimeout(this.timer);
    this.isGone = true;
  }

  change(changes) {
    this.setState({ ...changes, result: null, wrong: {} });
    if (this.props.queue || !("key" in changes || "headers" in changes)) return;
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.explain(), PAUSE_MS);
  }

  // The ways that the message would take now. A value that is not finished keeps the last ones.
  async explain() {
    const { key, headers } = this.state;
    const table = pairsObject(headers);
    if (!table) return [];
    const ways = await ask(`${this.where}/route`, { routing_key: key, headers: table }).catch(() => null);
    if (!this.isGone && key === this.state.key) this.setState({ ways });
    return ways || [];
  }

  async submit(event) {
    event.preventDefault();
    const { key, payload, encoding, isPersistent, properties, headers } = this.state;
    const table = pairsObject(headers);
    const wrong = { ...tooLong({ key }, "key"), properties: settingMistake(PROPERTIES, properties) };
    this.setState({ wrong });
    if (!table || wrong.key || wrong.properties) return;
    const message = {
      routing_key: key, payload, payload_encoding: encoding,
      properties: { ...settingsObject(PROPERTIES, properties), delivery_mode: isPersistent ? 2 : 1, ...(Object.keys(table).length ? { headers: table } : {}) },
    };
    try {
      const { routed } = await post(`${this.where}/publish`, message);
      this.setState({ result: { isBad: !routed, text: await this.tell(routed) } });
    } catch (refusal) {
      const { message: text } = refusal;
      const row = findRefusedRow(PROPERTIES, properties, text);
      if (row >= 0) this.setState({ wrong: { properties: { row, text } } });
      else if (/base64/i.test(text)) this.setState({ wrong: { payload: text } });
      else this.setState({ result: { isBad: true, text } });
    }
  }

  async tell(routed) {
    if (!routed) return t("Published, but not routed to any queue.");
    if (this.props.queue) return t("Published to {queue}.", { queue: this.props.queue });
    const n = byQueue(await this.explain()).length;
    return n ? t("Published. It reached {n} {n:queue|queues}.", { n }) : t("Published.");
  }

  // What decides where it goes.
  routing({ vhost }, { key, headers, ways, wrong }) {
    return (
      <div class="form">
        <Field title={t("Routing key")} value={key} error={wrong.key} onInput={(text) => this.change({ key: text })} class="mono" autocomplete="off" />
        {this.headers(headers)}
        <div aria-live="polite">
          <p class="lab">{t("Routing preview")}</p>
          {ways && <Goals ways={ways} vhost={vhost} isTyped={Boolean(key || headers.length)} />}
        </div>
      </div>
    );
  }

  headers(headers) {
    return <Pairs legend={t("Headers")} rows={headers} onChange={(rows) => this.change({ headers: rows })} />;
  }

  render(props, state) {
    const { queue, onClose } = props;
    const { payload, encoding, isPersistent, properties, headers, result, wrong } = state;
    return (
      <Dialog class={queue ? "form-inline" : "two publish"} onSubmit={this.submit} onClose={onClose}>
        {!queue && this.routing(props, state)}
        <div class="form">
          <div>
            <div class="sec">
              <label class="lab" for="payload">{t("Payload")}</label>
              <div class="end"><Choice label={t("Payload encoding")} value={encoding} choices={[["string", t("Text")], ["base64", "Base64"]]} onChange={(one) => this.change({ encoding: one })} /></div>
            </div>
            <textarea id="payload" class="mono" rows="6" value={payload} onInput={(e) => this.change({ payload: e.target.value })} spellcheck={false} />
            {wrong.payload && <p class="hint bad" role="alert">{wrong.payload}</p>}
          </div>
          {queue && this.headers(headers)}
          <Settings legend={t("Properties")} known={PROPERTIES} rows={properties} wrong={wrong.properties} onChange={(rows) => this.change({ properties: rows })} />
          <Check title={t("Persistent: survives a restart in a durable queue")} checked={isPersistent} onChange={(on) => this.change({ isPersistent: on })} />
          <div class="bar">
            <button class="btn main">{t("Publish message")}</button>
            {onClose && <button type="button" class="btn plain" onClick={onClose}>{t("Close")}</button>}
            <p class={result && result.isBad ? "hint bad" : "hint"} role="status">{result && result.text}</p>
          </div>
        </div>
      </Dialog>
    );
  }
}
