// SPDX-License-Identifier: Apache-2.0
// The bytes of a message, and how to show them.

export function bytesOf({ payload, payload_encoding: encoding }) {
  if (encoding === "base64") return Uint8Array.from(atob(payload), (c) => c.charCodeAt(0));
  return new TextEncoder().encode(payload);
}

// Deeper than anybody reads, and than can be drawn.
const DEPTH_MAX = 100;
function isDeep(text) {
  let depth = 0;
  for (const c of text) {
    if (c === "[" || c === "{") depth++;
    else if (c === "]" || c === "}") depth--;
    if (depth > DEPTH_MAX) return true;
  }
  return false;
}

// Is it a JSON object or list, and not one that is better shown as text?
export function isJson({ payload, payload_encoding: encoding }) {
  if (encoding === "base64" || !/^\s*[[{]/.test(payload) || isDeep(payload)) return false;
  try {
    JSON.parse(payload);
    return true;
  } catch {
    return false;
  }
}

const TOKENS = /"(?:[^"\\]|\\.)*"|[[\]{}:,]|[^\s"[\]{}:,]+/g;
const INDENT = "  ";
const opens = (token) => token === "[" || token === "{";
const closes = (token) => token === "]" || token === "}";

// A list of plain values stays on one line, and so does an empty object.
function isShort(tokens, at) {
  let next = at + 1;
  while (tokens[at] === "[" && !opens(tokens[next]) && !closes(tokens[next])) next++;
  return closes(tokens[next]);
}

/* Valid JSON in lines: [[text, "k" for a key, "v" for a value or ""], ...]. Only white space changes. To parse and print it
 * would round numbers, drop repeated keys and reorder others. */
export function layOutJson(text) {
  const tokens = text.match(TOKENS);
  const short = []; // for each open bracket
  const lineBreak = () => `\n${INDENT.repeat(short.length)}`;
  return tokens.map((token, i) => {
    if (opens(token)) {
      short.push(isShort(tokens, i));
      return [short[short.length - 1] ? token : token + lineBreak(), ""];
    }
    if (closes(token)) return [short.pop() ? token : lineBreak() + token, ""];
    if (token === ",") return [short[short.length - 1] ? ", " : `,${lineBreak()}`, ""];
    if (token === ":") return ["", ""];
    return tokens[i + 1] === ":" ? [`${token}: `, "k"] : [token, "v"];
  });
}

export const base64Of = (message) => (message.payload_encoding === "base64" ? message.payload : btoa(Array.from(bytesOf(message), (byte) => String.fromCharCode(byte)).join("")));

// 0000  7b 22 6f 72 ...  {"or...
export function hex(bytes) {
  const rows = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = [...bytes.slice(at, at + 16)];
    const digits = row.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const text = row.map((byte) => (byte > 31 && byte < 127 ? String.fromCharCode(byte) : "·")).join("");
    rows.push(`${at.toString(16).padStart(4, "0")}  ${digits.padEnd(48)} ${text}`);
  }
  return rows.join("\n");
}
