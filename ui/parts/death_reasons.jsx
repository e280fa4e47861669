// SPDX-License-Identifier: Apache-2.0
// The dead letters of a queue, grouped by their reasons. Choosing one filters the list of messages.
import { Component, h } from "preact";
import { get } from "../lib/api.js";
import { onChange } from "../lib/changes.js";
import { number } from "../lib/format.js";
import { t } from "../lib/text.js";

const SHOWN_CHARACTERS = 40;

// Counting reads messages from the disk, so it is repeated only after a change.
export class DeathReasons extends Component {
  componentDidMount() {
    this.leave = onChange(() => this.load());
    this.load();
  }

  componentWillUnmount() {
    this.leave();
  }

  async load() {
    this.setState(await get(this.props.address).catch(() => ({ reasons: [] })));
  }

  render({ filter, onChoose }, { reasons = [], complete }) {
    const groups = [...reasons].sort((a, b) => b.messages - a.messages).map((group) => ({ ...group, value: `death_reason=${group.reason}` }));
    return groups.length > 0 && (
      <select aria-label={t("Dead letters by reason")} value={groups.some(({ value }) => value === filter) ? filter : ""} onChange={(e) => onChoose(e.target.value)}>
        <option value="">{t("Any reason")}</option>
        {groups.map(({ reason, messages, value }) => <option value={value} title={reason}>{reason.slice(0, SHOWN_CHARACTERS)} ({number(messages)}{!complete && "+"})</option>)}
      </select>
    );
  }
}
