// SPDX-License-Identifier: Apache-2.0
// Numbers, times and sizes as the page writes them.
import { number, t } from "./text.js";

export { number };

export const signed = (value) => (value > 0 ? "+" : value < 0 ? "−" : "") + number(Math.abs(value));

// A rate below 10 shows one digit more, so that a slow queue does not seem to stand still.
export const rate = (value) => (value > 0 && value < 9.95 ? value.toFixed(1).replace(/\.0$/, "") : number(value || 0));

// For axes only: 500k, 1.5M
export function short(value) {
  for (const [size, unit] of [[1e9, "G"], [1e6, "M"], [1e3, "k"]]) if (value >= size) return +(value / size).toFixed(2) + unit;
  return String(+value.toFixed(2));
}

export function bytes(value) {
  const units = ["B", "kB", "MB", "GB", "TB"];
  let i = 0;
  for (; value >= 1000 && i < units.length - 1; i++) value /= 1000;
  return `${i && value < 99.5 ? +value.toFixed(1) : Math.round(value)} ${units[i]}`;
}

// The two largest units that say something: "1 h 50 min"
export function duration(seconds) {
  if (seconds < 1) return t("{n} ms", { n: seconds * 1000 });
  const units = [["{n} d", 86400], ["{n} h", 3600], ["{n} min", 60], ["{n} s", 1]];
  let left = Math.round(seconds);
  const parts = [];
  for (const [text, size] of units) {
    const n = Math.floor(left / size);
    left -= n * size;
    if (n || parts.length) parts.push(n ? t(text, { n }) : "");
    if (parts.length === 2) break;
  }
  return parts.filter(Boolean).join(" ");
}

// "12:24", with the date when that is not today.
export function time(value) {
  const at = new Date(value);
  if (Number.isNaN(at.getTime())) return String(value); // clients write what they like
  const clock = at.toTimeString().slice(0, 5);
  // Swedish dates are written as in ISO 8601, and this one is of the same time zone as the clock.
  return at.toDateString() === new Date().toDateString() ? clock : `${at.toLocaleDateString("sv")} ${clock}`;
}

export const clockTime = (value) => {
  const at = new Date(value);
  return `${at.toTimeString().slice(0, 8)}.${String(at.getMilliseconds()).padStart(3, "0")}`;
};
