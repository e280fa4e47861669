// SPDX-License-Identifier: Apache-2.0
// A form that a button has opened in the page. It takes the focus, Esc closes it, and the focus goes back to that button.
import { Component, h } from "preact";

const CONTROLS = "main button, main a[href]";
const nameOf = (control) => control.getAttribute("aria-label") || control.textContent;
const named = (name) => [...document.querySelectorAll(CONTROLS)].filter((control) => nameOf(control) === name);
const view = () => location.hash.split("?")[0];

// A button often goes while its form is open, and a new one takes its place. So it is known by its name, and by its place
// among those of that name. Enter and the space bar click, too.
let lastPressed = null;
document.addEventListener("click", ({ target }) => {
  const control = target.closest(CONTROLS);
  if (control) lastPressed = { name: nameOf(control), place: named(nameOf(control)).indexOf(control) };
}, true);

// `where` is the view that the form was in. Another view gives the focus to its heading by itself.
function giveFocusBack(opener, where) {
  if (!document.activeElement.matches("body, h1")) return;
  const all = opener ? named(opener.name) : [];
  const control = all[opener?.place] || all[0];
  if (control) control.focus();
  else if (view() === where) document.getElementById("main")?.focus({ preventScroll: true });
}

const opened = [];

// Esc in another field or in a menu means that one, and while a Korean syllable is typed it means the syllable.
document.addEventListener("keydown", ({ key, target, isComposing }) => {
  if (key !== "Escape" || isComposing || document.querySelector(".menu")) return;
  const around = opened.find(({ base }) => base.contains(target));
  const dialog = around || (!target.closest("form, input, textarea, select, .btn.danger") && opened[opened.length - 1]);
  if (dialog) dialog.props.onClose();
}, true);

// Without `onClose` it is a form that is always there.
export class Dialog extends Component {
  componentDidMount() {
    if (!this.props.onClose) return;
    this.opener = lastPressed;
    this.where = view();
    opened.push(this);
    this.base.querySelector("input:enabled, select:enabled, textarea:enabled")?.focus();
  }

  componentWillUnmount() {
    if (!opened.includes(this)) return;
    opened.splice(opened.indexOf(this), 1);
    setTimeout(() => giveFocusBack(this.opener, this.where)); // when the button is drawn again
  }

  render({ onClose, children, ...rest }) {
    return <form {...rest}>{children}</form>;
  }
}
