// SPDX-License-Identifier: Apache-2.0
// A button that opens a small sheet below itself. It takes the focus. Esc, a click elsewhere and Tab out of it close it.
import { Component, h } from "preact";

export class Menu extends Component {
  constructor(props) {
    super(props);
    this.onKey = (e) => { if (e.key === "Escape" && this.state.isOpen) { this.close(); this.button.focus(); } };
    this.onElsewhere = (e) => { if (!this.base.contains(e.target)) this.close(); };
  }

  componentDidMount() {
    document.addEventListener("keydown", this.onKey);
    document.addEventListener("pointerdown", this.onElsewhere);
    document.addEventListener("focusin", this.onElsewhere);
  }

  componentDidUpdate(_, { isOpen }) {
    if (!isOpen && this.state.isOpen) [...this.base.querySelectorAll(".menu :is(button, input):enabled")].find((one) => one.offsetParent)?.focus();
  }

  componentWillUnmount() {
    document.removeEventListener("keydown", this.onKey);
    document.removeEventListener("pointerdown", this.onElsewhere);
    document.removeEventListener("focusin", this.onElsewhere);
  }

  close() {
    if (this.state.isOpen) this.setState({ isOpen: false });
  }

  render({ label, icon, kind = "plain", children }, { isOpen }) {
    return (
      <div class="holder">
        <button class={`btn ${kind}`} aria-expanded={String(Boolean(isOpen))} ref={(b) => { this.button = b; }}
          onClick={() => this.setState({ isOpen: !isOpen })}>{icon}{label}</button>
        {isOpen && <div class="menu">{children}</div>}
      </div>
    );
  }
}
