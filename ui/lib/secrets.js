// SPDX-License-Identifier: Apache-2.0
// Passwords in parameters are not shown, and stay as they are when a form is saved.
import { t } from "./text.js";

const STARS = "***";
const HARMLESS = `auth_mechanism cacertfile certfile channel_max connection_timeout depth fail_if_no_peer_cert frame_max heartbeat
  hostname idle_time_out keyfile max_frame_size sasl server_name_indication verify versions`.split(/\s+/);

const hideParameter = (all, mark, name, value) =>
  value === undefined ? mark + (name && STARS) : HARMLESS.includes(name) ? all : `${mark}${name}=${STARS}`;

// The rules are those of src/base/url_secrets.h.
function hideInUri(uri) {
  const isAmqp = uri.startsWith("amqp");
  const parts = uri.match(isAmqp ? /^(.*?:\/\/)([^/?]*@)?([^/?]*)([^?]*)(.*)$/s : /^(.*?:\/\/)([^/?#]*@)?([^/?#]*)([^?#]*)(.*)$/s);
  const [, scheme, login = "", host, path, query] = parts;
  if (/:\d*\D/.test(host.replace(/.*]/, "")) || path.includes("@")) return scheme + STARS;
  const shownLogin = isAmqp ? login.replace(/:.*/s, `:${STARS}@`) : login && `${STARS}@`;
  const shownQuery = query.startsWith("#") ? `#${STARS}` : query.replace(/(^\?|&)([^&=]*)(=[^&]*)?/g, hideParameter);
  return scheme + shownLogin + host + (isAmqp || path.length < 2 ? path : `/${STARS}`) + shownQuery;
}

const hideIn = (text, key) => (key === "dest-secret" ? STARS : /^\w+:\/\//.test(text) ? hideInUri(text) : text);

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
    if (/:\/\/(.*[:/=?&#])?\*{3}/.test(text)) throw new Error(t("Replace *** with the password"));
    return text;
  }, before);
