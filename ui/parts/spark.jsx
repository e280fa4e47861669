// SPDX-License-Identifier: Apache-2.0
// The shape of a number over the last ten minutes, in one line of a table.
import { h } from "preact";

const WIDTH = 96;
const HEIGHT = 20;
const LEAST_TOP = 100; // small numbers stay flat

export function Spark({ samples, grows }) {
  const known = samples.filter(([, value]) => value !== null);
  if (samples.length < 2) return <svg class="spark" aria-hidden="true" />;
  const top = Math.max(LEAST_TOP, ...known.map(([, value]) => value));
  const [first, last] = [samples[0][0], samples[samples.length - 1][0]];
  const x = (at) => (1 + ((at - first) / (last - first)) * (WIDTH - 2)).toFixed(1);
  const y = (value) => (HEIGHT - 1.5 - (value / top) * (HEIGHT - 3)).toFixed(1);
  // Dots stand for the time of which nothing is known.
  return (
    <svg class={grows ? "spark up" : "spark"} viewBox={`0 0 ${WIDTH} ${HEIGHT}`} aria-hidden="true">
      {known.length < samples.length && <line x1={x(first)} x2={x(known[0]?.[0] ?? last)} y1={y(0)} y2={y(0)} />}
      {known.length > 1 && <path d={"M" + known.map(([at, value]) => `${x(at)} ${y(value)}`).join("L")} />}
    </svg>
  );
}
