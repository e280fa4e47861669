// SPDX-License-Identifier: Apache-2.0
// Requests to the broker's HTTP API (api/index.html), as the user who logged in.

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

// path`queues/${vhost}/${name}`: names are encoded.
export const path = (texts, ...names) =>
  texts.reduce((all, text, i) => all + encodeURIComponent(names[i - 1]) + text);

// A file of the API, as the browser's download.
export async function download(where, name) {
  const answer = await fetch(`api/${where}`, await asUser());
  if (!answer.ok) throw new Refusal(answer.status, answer.statusText);
  const link = document.createElement("a");
  link.href = URL.createObjectURL(await answer.blob());
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60000);
}

// The answer's JSON, or null. Throws a Refusal with the broker's reason; without an answer its status is 0.
export async function request(method, where, body, headers = {}) {
  let answer;
  try {
    answer = await fetch(`api/${where}`, {
      method,
      // The views need statistics, also when management.disable_stats hides them from other clients.
      ...(await asUser({ "X-With-Statistics": "true", ...headers })),
      body: body === undefined ? undefined : typeof body === "string" || body instanceof ArrayBuffer ? body : JSON.stringify(body),
    });
  } catch (error) {
    throw new Refusal(0, String(error));
  }
  const text = await answer.text();
  let json = null;
  try {
    json = text ? JSON.parse(text) : null;
  } catch {
    json = { reason: text };
  }
  if (!answer.ok) throw new Refusal(answer.status, (json && json.reason) || answer.statusText);
  return json;
}

export const get = (where) => request("GET", where);
export const put = (where, body) => request("PUT", where, body);
export const patch = (where, body) => request("PATCH", where, body);
export const post = (where, body) => request("POST", where, body);
export const remove = (where, headers) => request("DELETE", where, undefined, headers);
