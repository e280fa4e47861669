// SPDX-License-Identifier: Apache-2.0
// A button for what cannot be undone: the first click turns it red and names the loss, the second one acts.
import { Component, h } from "preact";

// Two clicks of one hand that is too quick do not count.
const ARM_MS = 300;

export class Danger extends Component {
  constructor(props) {
    super(props);
    this.calm = () => {
      this.counting = null;
      this.setState({ since: null });
    };
    this.onKey = (e) => { if (e.key === "Escape") this.calm(); };
    this.click = () => {
      const { since } = this.state;
      if (!since) {
        if (!this.counting) this.arm();
      } else if (Date.now() - since > ARM_MS) {
        this.calm();
        this.props.onClick();
      }
    };
  }

  // The loss is named only after it has been counted again, and not at all if the reader has moved on meanwhile.
  async arm() {
    const counting = this.props.onArm?.();
    this.counting = counting;
    if (counting) await counting;
    if (this.counting === counting) this.setState({ since: Date.now() });
  }

  // title: "Purge"; loss: "Purge 1,204 messages". `onArm` may read the count again, which can be old while the page is paused.
  render({ title, loss, disabled }, { since }) {
    return (
      <button type="button" class={since ? "btn danger" : "btn"} disabled={disabled} aria-live="polite"
        onClick={this.click} onBlur={this.calm} onKeyDown={this.onKey}>{since ? loss : title}</button>
    );
  }
}
