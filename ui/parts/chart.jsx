// SPDX-License-Identifier: Apache-2.0
// A chart over time, drawn by dygraphs: a level with the area below it, or two lines. `tellStaying` says that what comes in and
// does not go out stays: that is the band between them. It needs `growth`, the samples of how fast the level rises.
import { Component, h } from "preact";
import Dygraph from "dygraphs/dygraph.min.js";
import { clockTime, rate, short, time } from "../lib/format.js";
import { changeQuery } from "../lib/route.js";
import { point, spans, spanTitles, usualSpan } from "../lib/samples.js";
import { t } from "../lib/text.js";
import { Choice } from "./basics.jsx";

// Its markup has inline styles, which the page forbids itself.
Dygraph.PLUGINS = Dygraph.PLUGINS.filter((plugin) => plugin !== Dygraph.Plugins.Legend);

const LOW_MS = 60000; // an axis falls only after the values were that long below its half
const LINES = 4;

// 1, 2, 2.5 or 5 times a power of ten
function roundStep(top) {
  const power = 10 ** Math.floor(Math.log10(top / LINES));
  return [1, 2, 2.5, 5, 10].map((n) => n * power).find((step) => step * LINES >= top);
}

const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(name).trim();

// Which line is which: what comes in, and what goes out.
export const Key = ({ into, out }) => <span><span class="key"><i />{into}</span><span class="key o"><i />{out}</span></span>;

// How far back charts look: it stands in the address.
export const SpanChoice = ({ span }) => (
  <Choice label={t("Time range")} value={span} choices={Object.keys(spans).map((one) => [one, t(spanTitles[one])])}
    onChange={(one) => changeQuery({ span: one === usualSpan ? "" : one })} />
);

export class Chart extends Component {
  constructor(props) {
    super(props);
    this.top = 0;
    this.repaint = () => this.chart.updateOptions(this.options());
  }

  componentDidMount() {
    this.chart = new Dygraph(this.place, this.rows(), {
      ...this.options(),
      labels: ["time", ...this.lines().map(({ title }) => title)],
      interactionModel: {},
      highlightCallback: (_, at, points) => this.setState({ at, values: Object.fromEntries(points.map(({ name, yval }) => [name, yval])) }),
      unhighlightCallback: () => this.setState({ at: null }),
    });
    addEventListener("themechange", this.repaint);
  }

  componentDidUpdate(before) {
    if (before.lines !== this.props.lines) this.chart.updateOptions({ file: this.rows(), ...this.options() });
  }

  componentWillUnmount() {
    removeEventListener("themechange", this.repaint);
    this.chart.destroy();
  }

  // The last line is drawn on top: where both have the same values, what comes in is seen. One without samples is all 0.
  lines() {
    const { samples: times } = this.props.lines.reduce((a, b) => (b.samples.length > a.samples.length ? b : a));
    return [...this.props.lines].reverse().map((line) => (line.samples.length ? line : { ...line, samples: times.map(([at, , until]) => point(at, 0, until)) }));
  }

  // A row for each time: [date, value of each line]
  rows() {
    const lines = this.lines();
    const rows = lines[0].samples.map(([at], i) => [new Date(at), ...lines.map(({ samples }) => (samples[i] ? samples[i][1] : null))]);
    return rows.length ? rows : [[new Date(), ...lines.map(() => 0)]];
  }

  findTop() {
    const { lines, least = 10 } = this.props;
    const highest = Math.max(least, ...lines.flatMap(({ samples }) => samples.map(([, value]) => value)));
    if (highest * 2 > this.top) this.lowSince = null;
    else this.lowSince = this.lowSince || Date.now();
    if (highest > this.top || (this.lowSince && Date.now() - this.lowSince > LOW_MS)) {
      this.step = roundStep(highest * 1.02);
      this.top = this.step * Math.ceil((highest * 1.02) / this.step);
      this.lowSince = null;
    }
  }

  options() {
    const { seconds } = this.props;
    const lines = this.lines();
    const { samples } = lines[0];
    const end = samples.length ? samples[samples.length - 1][0] : Date.now();
    this.findTop();
    return {
      colors: lines.length === 1 ? [colour("--in")] : [colour("--out"), colour("--in")],
      strokeWidth: 2,
      fillGraph: lines.length === 1,
      fillAlpha: 0.12,
      dateWindow: [end - seconds * 1000, end],
      valueRange: [0, this.top * 1.001],
      gridLineColor: colour("--grid"),
      gridLineWidth: 1,
      axisLineColor: colour("--edge"),
      highlightCircleSize: 3,
      rightGap: 2,
      axes: {
        x: { drawGrid: false, axisLabelFormatter: (at) => time(at).slice(-5), pixelsPerLabel: 90 },
        y: { ticker: () => this.ticks(), axisLabelWidth: 40, axisLineColor: "transparent" },
      },
      underlayCallback: (canvas, area, chart) => {
        this.drawGap(canvas, area, chart);
        this.drawBand(canvas, chart);
      },
    };
  }

  ticks() {
    const values = [];
    for (let v = 0; v <= this.top * 1.0001; v += this.step) values.push({ v, label: short(v) });
    return values;
  }

  // The part of the past that the broker does not know in full, as {until, text}; or null.
  gap() {
    const early = this.props.lines.flatMap(({ samples }) => samples.filter(([, , until]) => until));
    if (!early.length) return null;
    const [[, , until]] = early;
    const values = { time: time(until) };
    return { until, text: early.some(([, value]) => value) ? t("incomplete before {time}", values) : t("no data before {time}", values) };
  }

  drawGap(canvas, area, chart) {
    const gap = this.gap();
    if (!gap) return;
    const width = Math.min(area.w, chart.toDomXCoord(gap.until) - area.x);
    canvas.fillStyle = colour("--sunk");
    canvas.fillRect(area.x, area.y, Math.max(0, width), area.h);
    canvas.font = `12px ${colour("--sans")}`;
    canvas.textAlign = "left";
    canvas.fillStyle = colour("--ink-2");
    canvas.fillText(gap.text, area.x + 8, area.y + 16);
  }

  // Between two lines: what came in and did not go out.
  drawBand(canvas, chart) {
    if (!this.props.tellStaying) return;
    const [out, into] = this.lines().map(({ samples }) => samples);
    // Messages also leave unfinished: they expire, or are rejected, dropped or purged. So the band is no wider than the growth.
    const growth = new Map(this.props.growth);
    const band = into.map(([at, value], i) => [at, value, Math.min(value, Math.max(out[i] ? out[i][1] : value, value - (growth.get(at) || 0)))])
      .filter((_, i) => !into[i][2]);
    if (!band.length) return;
    canvas.fillStyle = colour("--gap");
    canvas.beginPath();
    band.forEach(([at, value]) => canvas.lineTo(...chart.toDomCoords(at, value)));
    [...band].reverse().forEach(([at, , value]) => canvas.lineTo(...chart.toDomCoords(at, value)));
    canvas.fill();
    this.labelBand(canvas, chart, band);
  }

  // "4,120/s stay in the queue", below the band where that is wide and has been there for a while.
  labelBand(canvas, chart, band) {
    const latest = band.slice(-Math.ceil(band.length / 3));
    const staying = latest.reduce((all, [, value, out]) => all + value - out, 0) / latest.length;
    if (latest.some(([, value, out]) => value - out < this.top / 50)) return;
    const [x, y] = chart.toDomCoords(latest[0][0], Math.min(...latest.map(([, , out]) => out)));
    const floor = chart.toDomYCoord(0);
    canvas.font = `12px ${colour("--sans")}`;
    canvas.textAlign = "center";
    canvas.fillStyle = colour("--ink");
    canvas.fillText(this.props.tellStaying(staying), x, Math.min(y + 18, floor - 6));
  }

  render({ title, lines, format = rate }, { at, values }) {
    const write = (value) => (Number.isFinite(value) ? format(value) : "–");
    const now = lines.map(({ title: name, samples }) => `${name} ${samples.length ? write(samples[samples.length - 1][1]) : 0}`).join(", ");
    const gap = this.gap();
    return (
      <div class="chart" role="img" aria-label={`${title}. ${t("Now: {values}", { values: now })}${gap ? ` (${gap.text})` : ""}`}>
        <div class="canvas" ref={(place) => { this.place = place; }} />
        {at && <p class="reading">{clockTime(at).slice(0, 8)}{lines.map((line) => <span><b>{write(values[line.title])}</b> {line.title}</span>)}</p>}
      </div>
    );
  }
}
