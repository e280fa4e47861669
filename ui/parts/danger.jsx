// SPDX-License-Identifier: Apache-2.0
// A button for what cannot be undone: the first click turns it red and names the loss, the second one acts.
import { Component, h } from "preact";

// Two clicks of one hand that is too quick do not count.
const ARM_MS = 300;

export class Danger extends Component {
  constructor(props) {
    super(props);
    this.calm = () => this.setState({ since: null });
    this.onKey = (e) => { if (e.key === "Escape") this.calm(); };
    this.click = () => {
      const { since } = this.state;
      if (!since) {
        this.setState({ since: Date.now() });
        this.props.onArm?.();
      } else if (Date.now() - since > ARM_MS) {
        this.calm();
        this.props.onClick();
      }
    };
  }

  // title: "Purge"; loss: "Purge 1,204 messages". `onArm` may read the count again, which can be old while the page is paused.
  render({ title, loss, disabled }, { since }) {
    return (
      <button type="button" class={since ? "btn danger" : "btn"} disabled={disabled} aria-live="polite"
        onClick={this.click} onBlur={this.calm} onKeyDown={this.onKey}>{since ? loss : title}</button>
    );
  }
}
