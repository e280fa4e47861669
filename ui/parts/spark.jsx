// SPDX-License-Identifier: Apache-2.0
// The shape of a number over the last ten minutes, in one line of a table.
import { h } from "preact";

const WIDTH = 96;
const HEIGHT = 20;
const LEAST_TOP = 100; // small numbers stay flat

export function Spark({ samples, grows }) {
  const known = samples.filter(([, value]) => value !== null);
  if (known.length < 2) return <svg class="spark" aria-hidden="true" />;
  const top = Math.max(LEAST_TOP, ...known.map(([, value]) => value));
  const [first, last] = [samples[0][0], samples[samples.length - 1][0]];
  const points = known.map(([at, value]) =>
    `${(1 + ((at - first) / (last - first)) * (WIDTH - 2)).toFixed(1)} ${(HEIGHT - 1.5 - (value / top) * (HEIGHT - 3)).toFixed(1)}`);
  return <svg class={grows ? "spark up" : "spark"} viewBox={`0 0 ${WIDTH} ${HEIGHT}`} aria-hidden="true"><path d={"M" + points.join("L")} /></svg>;
}
