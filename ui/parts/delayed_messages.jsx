// SPDX-License-Identifier: Apache-2.0
// The delayed messages of a queue or an exchange, with their due times. They can be deleted, or delivered now.
import { h } from "preact";
import { path } from "../lib/api.js";
import { permits } from "../lib/rights.js";
import { t } from "../lib/text.js";
import { Search, Section } from "./basics.jsx";
import { Danger } from "./danger.jsx";
import { Messages } from "./messages.jsx";
import { act } from "./tray.jsx";

// Props: `queue`, which is an exchange with `isExchange`, and `refresh`.
export class DelayedMessages extends Messages {
  // One address lists and changes them.
  where() {
    const { queue: { vhost, name }, isExchange } = this.props;
    return (isExchange ? "exchanges" : "queues") + path`/${vhost}/${name}/delayed`;
  }

  total() {
    return this.props.queue.messages_delayed;
  }

  renderActions() {
    const { queue: { vhost, name }, isExchange, refresh } = this.props;
    const { messages, picked, filter, listed } = this.state;
    const { choice, words } = this.scope();
    const isOff = !messages.length || filter !== listed || (isExchange && !permits("configure", vhost, name));
    const isByFilter = listed && !picked.size;
    const button = (action, title, loss) => (
      <Danger key={action + JSON.stringify(choice)} title={title} loss={loss} onArm={refresh} disabled={isOff}
        onClick={() => act(() => this.start("delayed", { action, ...choice }))} />
    );
    return (
      <div class="end">
        {button("deliver-now", t("Deliver now"), isByFilter ? t("Deliver every match now") : t("Deliver {n} {n:message|messages} now", { n: picked.size || this.total() }))}
        {button("delete", words.drop, isByFilter ? t("Delete every delayed match") : words.loss)}
      </div>
    );
  }

  render(_, state) {
    const { messages, refusal, filter, isRead } = state;
    return (
      <Section title={t("Delayed messages")}>
        <div class="bar">
          <Search label={t("Search delayed messages")} value={filter} onInput={(text) => this.search(text)} />
          <button class="btn plain" onClick={() => this.load()}>{t("Refresh")}</button>
          {this.renderActions()}
        </div>
        {refusal && <p class="empty" role="alert">{refusal.message}</p>}
        {messages.length > 0 && this.renderList(state)}
        {isRead && !refusal && !messages.length && <p class="empty">{t("No messages match.")}</p>}
      </Section>
    );
  }
}
