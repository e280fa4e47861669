// SPDX-License-Identifier: Apache-2.0
// The keyboard's focus is never left on the body, where the next Tab would begin at the top of the page.
const TAB_STOPS = "a[href], button:enabled, input:enabled, select:enabled, textarea:enabled, summary, [tabindex='0']";
// Dialogs and new views place the focus themselves, so they get this long to do it first.
const GRACE_MS = 100;

let last = null; // {control, around: its ancestors, view}
let timer = null;
const view = () => location.hash.split("?")[0];

function focusPart(part) {
  if (!part.hasAttribute("tabindex")) part.tabIndex = -1;
  part.focus({ preventScroll: true });
}

const isLost = () => last?.view === view() && (!last.control.isConnected || last.control.disabled) && [document.body, last.control].includes(document.activeElement);

function recover() {
  timer = null;
  const part = isLost() && (last.around.find((one) => one.isConnected) || document.getElementById("main"));
  if (part) focusPart(part);
}

// When the focused control goes or is disabled, the nearest part of the page around it takes the focus.
export function keepFocus() {
  document.addEventListener("focusin", ({ target }) => {
    // A timer of an earlier loss would cut the grace of the next one short.
    clearTimeout(timer);
    timer = null;
    const around = [];
    for (let part = target; (part = part.parentElement?.closest("form, .acts, section, main"));) around.push(part);
    last = { control: target, around, view: view() };
  });
  new MutationObserver(() => {
    if (!timer && isLost()) timer = setTimeout(recover, GRACE_MS);
  }).observe(document.body, { childList: true, subtree: true, attributeFilter: ["disabled"] });
}

// Moves the focus to the first control behind `element`, or else to its own last one.
export function focusBehind(element) {
  const stops = [...document.querySelectorAll(TAB_STOPS)].filter((one) => one.offsetParent);
  (stops.find((one) => element.compareDocumentPosition(one) === Node.DOCUMENT_POSITION_FOLLOWING) || stops.pop()).focus();
}
