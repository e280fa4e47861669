// SPDX-License-Identifier: Apache-2.0
// Requests to the broker's HTTP API (api/index.html), as the user who logged in.

import { noteChange } from "./changes.js";
import { parseJson } from "./exact_json.js";
import { tellRefusal } from "./refusals.js";
import { authorization } from "./renewal.js";

// What fetch needs to ask as the user. A proxy that logs users in knows them by its cookie, so that goes along with a token.
async function asUser(headers = {}) {
  const login = await authorization();
  return {
    credentials: login?.startsWith("Bearer ") ? "same-origin" : "omit",
    // The second header keeps the browser from asking for a password by itself.
    headers: { Authorization: login || "", "X-Tokki-Page": "true", ...headers },
  };
}

export class Refusal extends Error {
  constructor(status, reason) {
    super(tellRefusal(reason));
    this.status = status;
  }
}

// A browser drops "." and ".." from a path, so names of only dots get two more, and the broker is told (docs/api.md).
const segment = (name) => (/^\.+$/.test(name) ? `${name}..` : encodeURIComponent(name));
const address = (where) => `api/${where}` + (/^[^?]*\/\.{3,}([/?]|$)/.test(where) ? `${where.includes("?") ? "&" : "?"}padded-dots=true` : "");

// A header holds bytes, not characters.
const asBytes = (headers) => Object.fromEntries(Object.entries(headers).map(([name, text]) => [name, String.fromCharCode(...new TextEncoder().encode(text))]));

// path`queues/${vhost}/${name}`: names are encoded.
export const path = (texts, ...names) =>
  texts.reduce((all, text, i) => all + segment(names[i - 1]) + text);

// A file of the API, as the browser's download.
export async function download(where, name) {
  const answer = await fetch(address(where), await asUser());
  if (!answer.ok) throw new Refusal(answer.status, answer.statusText);
  const link = document.createElement("a");
  link.href = URL.createObjectURL(await answer.blob());
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60000);
}

// The nodes whose figures an answer lacks.
const lacking = new WeakMap();
export const missingNodesOf = (answer) => lacking.get(answer) || [];

// The answer's JSON, or null. Throws a Refusal with the broker's reason; without an answer its status is 0.
export async function request(method, where, body, headers = {}) {
  let answer;
  try {
    answer = await fetch(address(where), {
      method,
      // The views need statistics, also when management.disable_stats hides them from other clients.
      ...(await asUser({ "X-With-Statistics": "true", ...asBytes(headers) })),
      body: body === undefined ? undefined : typeof body === "string" || body instanceof ArrayBuffer ? body : JSON.stringify(body),
    });
  } catch (error) {
    throw new Refusal(0, String(error));
  }
  const text = await answer.text();
  let json = null;
  try {
    json = text ? parseJson(text) : null;
  } catch {
    json = { reason: text };
  }
  if (!answer.ok) throw new Refusal(answer.status, (json && json.reason) || answer.statusText);
  if (json instanceof Object) lacking.set(json, answer.headers.get("X-Missing-Nodes")?.split(", "));
  return json;
}

export const get = (where) => request("GET", where);
// A POST that changes nothing.
export const ask = (where, body) => request("POST", where, body);

async function change(...args) {
  const answer = await request(...args);
  noteChange();
  return answer;
}

export const put = (where, body) => change("PUT", where, body);
// Refused with status 412 when the object exists.
export const create = (where, body) => change("PUT", where, body, { "If-None-Match": "*" });
export const patch = (where, body) => change("PATCH", where, body);
export const post = (where, body) => change("POST", where, body);
export const remove = (where, headers) => change("DELETE", where, undefined, headers);
