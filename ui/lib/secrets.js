// SPDX-License-Identifier: Apache-2.0
// Passwords in parameters are not shown, and stay as they are when a form is saved.
import { t } from "./text.js";

const STARS = "***";
const hideIn = (text, key) =>
  key === "dest-secret" ? STARS : text.replace(/^(\w+:\/\/[^:@/]*:)[^/]*@/, `$1${STARS}@`).replace(/([?&]password=)[^&]*/, `$1${STARS}`);

function mapTexts(value, change, before, key) {
  if (typeof value === "string") return change(value, key, before);
  if (!value || typeof value !== "object" || value instanceof Number) return value;
  const map = (one, name) => mapTexts(one, change, before ? before[name] : undefined, name);
  return Array.isArray(value) ? value.map(map) : Object.fromEntries(Object.entries(value).map(([name, one]) => [name, map(one, name)]));
}

export const hideSecrets = (value) => mapTexts(value, hideIn);

// A URI that was changed does not get the old password: it may name another server.
export const restoreSecrets = (value, before) =>
  mapTexts(value, (text, key, old) => {
    if (typeof old === "string" && hideIn(old, key) === text) return old;
    if (/:\*{3}@|password=\*{3}/.test(text)) throw new Error(t("Replace *** with the password"));
    return text;
  }, before);
