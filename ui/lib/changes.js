// SPDX-License-Identifier: Apache-2.0
// Tells the parts of the page that the reader has changed something in the broker, so that they read their data again.

// One action may be several requests, or leave the view whose object it has deleted.
const SETTLE_MS = 100;

const listeners = new Set();
let count = 0;
let timer;

// Data that were asked for at this count are fresh while it stays the same.
export const changeCount = () => count;

export function noteChange() {
  count++;
  clearTimeout(timer);
  timer = setTimeout(() => { for (const listener of listeners) listener(); }, SETTLE_MS);
}

// Returns what ends the subscription.
export function onChange(listener) {
  listeners.add(listener);
  return () => listeners.delete(listener);
}
