// SPDX-License-Identifier: Apache-2.0
// The samples that RabbitMQ's API sends with its numbers: newest first, counts for rates.

// What a chart may show: seconds back, and between two samples.
export const spans = { "1m": [60, 5], "10m": [600, 5], "1h": [3600, 60], "8h": [28800, 600], "24h": [86400, 1800] };
export const spanTitles = { "1m": "1 min", "10m": "10 min", "1h": "1 h", "8h": "8 h", "24h": "24 h" };
export const usualSpan = "10m";

export const sampleQuery = (kind, [age, step]) => `${kind}_age=${age}&${kind}_incr=${step}`;

/* A point is [ms, value]. Before `complete_since` (docs/api.md) a value may be too low, and 0 means that nothing is known.
 * Such a point is [ms, value or null, complete_since]. */
export const point = (at, value, until) => (until ? [at, value || null, until] : [at, value]);

const oldestFirst = (details) => [...(details?.samples || [])].reverse();

export const levels = (details) =>
  oldestFirst(details).map(({ timestamp: at, sample }) => point(at, sample, at < details.complete_since && details.complete_since));

// The same of a counter: how fast it grew, per second.
export function rates(details) {
  const counts = oldestFirst(details);
  return counts.slice(1).map(({ timestamp: at, sample }, i) => {
    const speed = Math.max(0, (1000 * (sample - counts[i].sample)) / (at - counts[i].timestamp));
    return point(at, speed, at <= details.complete_since && details.complete_since);
  });
}

// The sum of several lists, which have the same times. It is complete where all of them are.
export function sum(...lists) {
  const full = lists.filter((list) => list.length);
  const column = (i, place) => full.map((list) => list[i]?.[place] || 0);
  return (full[0] || []).map(([at], i) => point(at, column(i, 1).reduce((all, value) => all + value), Math.max(...column(i, 2))));
}

const MINUTE_MS = 60000;

function overMinute(details) {
  const samples = (details && details.samples) || [];
  const [last] = samples;
  const isYoung = ({ timestamp }, i) => i === 1 || last.timestamp - timestamp <= MINUTE_MS;
  const first = samples.filter((one, i) => i > 0 && one.sample > 0 && isYoung(one, i)).pop(); // before, there was nothing
  return first ? (1000 * (last.sample - first.sample)) / (last.timestamp - first.timestamp) : (details && details.rate) || 0;
}

// The average of a minute, where there are samples: advice must not change with each breath of the clients.
export const steadyRate = (stats, ...names) => names.reduce((all, name) => all + overMinute(stats && stats[`${name}_details`]), 0);

export const rateOf = (stats, ...names) =>
  names.reduce((all, name) => all + ((stats && stats[`${name}_details`] && stats[`${name}_details`].rate) || 0), 0);
