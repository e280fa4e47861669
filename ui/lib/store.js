// SPDX-License-Identifier: Apache-2.0
// What all parts of the page share: who reads, which virtual host, is it live. Parts read `state` and change it by `set`,
// which draws the page anew.

export const state = {
  user: null, // {name, tags} of api/whoami
  loginRules: null, // see login_rules.js
  loginTrouble: null, // see login.js
  vhost: "", // "": all
  isLive: true, // false: the reader has paused the numbers
  silentSince: null, // no answer since then
  missingNodes: [], // the figures on the page lack theirs
  notices: [], // the tray: see tray.jsx
  jobs: [],
};

const listeners = new Set();

export function set(changes) {
  Object.assign(state, changes);
  for (const listener of listeners) listener();
}

export function subscribe(listener) {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

const has = (...tags) => state.user !== null && state.user.tags.some((tag) => tags.includes(tag));
// What a user may do follows from his tags (docs/operate.md). The broker checks it again.
export const may = {
  administer: () => has("administrator"),
  monitor: () => has("administrator", "monitoring"),
  makePolicies: () => has("administrator", "policymaker"),
};
