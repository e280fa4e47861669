// SPDX-License-Identifier: Apache-2.0
// Numbers as people type them: "1,000,000", "10 min", "500 MB". NaN: it is none.
import { exactNumber } from "./exact_json.js";
import { number } from "./format.js";

const TIMES = { ms: 1, s: 1000, min: 60000, h: 3600000, d: 86400000 };
const SIZES = { B: 1, kB: 1e3, MB: 1e6, GB: 1e9, TB: 1e12, KiB: 1024, MiB: 1024 ** 2, GiB: 1024 ** 3, TiB: 1024 ** 4 };
const ALIASES = { day: "d", days: "d", hour: "h", hours: "h", m: "min", minutes: "min", minute: "min", sec: "s", seconds: "s", k: "kB", M: "MB", G: "GB" };

export const readNumber = (text) => (/^-?[\d,\s]*\d$/.test(text.trim()) ? exactNumber(text.replace(/[,\s]/g, "")) : NaN);

function read(text, units, smallest) {
  const found = text.trim().match(/^([\d,]*\.?\d+)\s*([A-Za-z]*)$/);
  if (!found) return NaN;
  const name = ALIASES[found[2]] || found[2] || smallest;
  const unit = Object.keys(units).find((one) => one.toLowerCase() === name.toLowerCase());
  return unit ? Math.round(Number(found[1].replace(/,/g, "")) * units[unit]) : NaN;
}

// In the largest unit that loses nothing.
function write(value, units, smallest) {
  const [unit] = Object.entries(units).reduce((best, one) => (value && value % one[1] === 0 && one[1] > best[1] ? one : best), [smallest, 1]);
  return `${number(value / units[unit])} ${unit}`;
}

export const readTime = (text) => read(text, TIMES, "ms");
export const writeTime = (ms) => write(ms, TIMES, "ms");
export const readSize = (text) => read(text, SIZES, "B");
export const writeSize = (bytes) => write(bytes, SIZES, "B");
