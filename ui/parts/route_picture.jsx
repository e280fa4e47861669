// SPDX-License-Identifier: Apache-2.0
// Draws what feeds an object and where its messages go: from left to right, or downwards where there is little room.
import { Component, h } from "preact";
import { rate } from "../lib/format.js";
import { t } from "../lib/text.js";

/* A box: {kind: "exchange" | "queue", name, note (or [note, a shorter one]), mark ("watch" or "need": the note is a warning), isMore (it stands for others), href} and
 *   lines   [{key, rate}]: its bindings to the next box; a rate that is not known is left out
 *   isAside its messages come another way than by bindings (dead letters): a dashed line
 *   feeds   boxes that feed this one */

const LEAST_FLAT = 640; // narrower pictures go downwards
const BOX = 48;
const LANE = 38;
const GAP = 16;
const THICKEST = 8;
const COLUMN = { least: 120, most: 240 };
const WAY = { least: 60, most: 700 }; // between two columns, for the routing keys

// ---- texts that fit ----

const canvas = document.createElement("canvas").getContext("2d");
const FONTS = { name: "500 13px ", note: "400 12px ", key: "400 12px " };

function cut(text, kind, room) {
  canvas.font = FONTS[kind] + getComputedStyle(document.documentElement).getPropertyValue(kind === "key" ? "--mono" : "--sans");
  if (canvas.measureText(text).width <= room) return text;
  const letters = [...text];
  while (letters.length > 1 && canvas.measureText(letters.join("") + "…").width > room) letters.pop();
  return letters.join("") + "…";
}

const cutNote = ({ note }, room) => {
  const [long, brief = long] = Array.isArray(note) ? note : [note || ""];
  return cut(long, "note", room) === long ? long : cut(brief, "note", room);
};

const Box = ({ box, x, y, width, height, isCentre, children }) => {
  const middle = y + height / 2;
  const shape = (
    <rect class={`${isCentre ? "me" : "x"} ${box.mark || ""}`} x={x + 0.5} y={y + 0.5} width={width - 1} height={height - 1} rx={box.kind === "queue" ? 4 : Math.min(24, height / 2)} />
  );
  const inside = children.length ? children : [
    <text class={box.isMore ? "more" : ""} x={x + width / 2} y={box.note ? middle - 2 : middle + 5} text-anchor="middle">{cut(box.name, "name", width - 20)}</text>,
    box.note && <text class={`q ${box.mark || ""}`} x={x + width / 2} y={middle + 15} text-anchor="middle">{cutNote(box, width - 16)}</text>,
  ];
  const whole = [<title>{box.name}</title>, shape, inside];
  return box.href ? <a href={box.href}>{whole}</a> : <g>{whole}</g>;
};

const tellRate = (line) => (line.rate === undefined ? "" : `${rate(line.rate)}/s`);

// Wider: more messages, in proportion to the widest of the picture.
const thickness = (value, most) => (value === undefined || !most ? 1.5 : Math.max(1, (THICKEST * value) / most));
const rateOfBox = (box) => box.lines.reduce((all, line) => (line.rate === undefined ? all : (all || 0) + line.rate), undefined);
// `centre.rate`: lines whose rate is known must not look wider than all of them together.
const highest = (boxes) => Math.max(0, ...boxes.map((box) => Math.max(rateOfBox(box) || 0, highest(box.feeds || []))));

// ---- from left to right ----

const heightOf = (box) => Math.max(BOX, box.lines.length * LANE, box.feeds && box.feeds.length ? stackHeight(box.feeds) : 0);
const stackHeight = (boxes) => boxes.reduce((all, box) => all + heightOf(box) + GAP, -GAP);

// Places boxes below each other: [[box, y], ...]
function stack(boxes, top) {
  let y = top;
  return boxes.map((box) => {
    const at = y;
    y += heightOf(box) + GAP;
    return [box, at];
  });
}

const Lanes = ({ box, y, height, from, to, most }) => (
  <g>
    {box.lines.map((line, i) => {
      const at = y + (height * (i + 0.5)) / box.lines.length;
      const speed = tellRate(line);
      const room = to - from - 16 - speed.length * 7;
      return (
        <g>
          <path class={box.isAside ? "d" : "w"} stroke-width={box.isAside ? 1.5 : thickness(line.rate, most)} d={`M${from} ${at}H${to}`} />
          <text class={box.isAside ? "q" : "k"} x={(from + to) / 2} y={at - 9} text-anchor="middle">
            {line.key && cut(line.key, "key", room)}{speed && <tspan class="q"> {speed}</tspan>}
          </text>
        </g>
      );
    })}
  </g>
);

// Where the columns stand: what is left of the width goes to the ways between them.
function columnsOf(width, ways) {
  const box = Math.max(COLUMN.least, Math.min(COLUMN.most, width / (ways.length * 2 + 1)));
  const weight = ways.reduce((all, way) => all + way, 0);
  const left = width - box * (ways.length + 1);
  const places = [0];
  for (const way of ways) places.push(places[places.length - 1] + box + Math.max(WAY.least, Math.min(WAY.most * way, (left * way) / weight)));
  return { box, places };
}

function Flat({ width, centre, into, outOf }) {
  const hasFeeds = into.some(({ feeds }) => feeds && feeds.length);
  const isAside = outOf.length > 0 && outOf.every((box) => box.isAside);
  const { box: wide, places } = columnsOf(width, [hasFeeds && 0.5, into.length && 1, outOf.length && (isAside ? 0.5 : 1)].filter(Boolean));
  const me = places[(hasFeeds ? 1 : 0) + (into.length ? 1 : 0)];
  const height = Math.max(BOX, stackHeight(into), stackHeight(outOf));
  const most = Math.max(centre.rate || 0, highest([...into, ...outOf]));
  const topOf = (boxes) => (height - stackHeight(boxes)) / 2;
  return (
    <svg class="route" width={width} height={height + 8} viewBox={`0 -6 ${width} ${height + 8}`} role="group" aria-label={t("Bindings of {name}", { name: centre.name })}>
      {stack(into, topOf(into)).map(([box, y]) => {
        const x = hasFeeds ? places[1] : 0;
        const feeds = box.feeds || [];
        return (
          <g>
            {stack(feeds, y + (heightOf(box) - stackHeight(feeds)) / 2).map(([feed, at]) => (
              <g>
                <Lanes box={feed} y={at} height={heightOf(feed)} from={wide} to={x} most={most} />
                <Box box={feed} x={0} y={at} width={wide} height={heightOf(feed)} />
              </g>
            ))}
            <Lanes box={box} y={y} height={heightOf(box)} from={x + wide} to={me} most={most} />
            <Box box={box} x={x} y={y} width={wide} height={heightOf(box)} />
          </g>
        );
      })}
      {stack(outOf, topOf(outOf)).map(([box, y]) => (
        <g>
          <Lanes box={box} y={y} height={heightOf(box)} from={me + wide} to={places[places.length - 1]} most={most} />
          <Box box={box} x={places[places.length - 1]} y={y} width={wide} height={heightOf(box)} />
        </g>
      ))}
      <Box box={centre} x={me} y={0} width={wide} height={height} isCentre />
    </svg>
  );
}

// ---- downwards: what feeds a box stands above it, further to the right ----

const INDENT = 28;
const KEY = 18; // a line of text
const tallHeight = (box) => BOX + box.lines.filter(({ key }) => key).length * KEY + (box.lines.some(({ key }) => key) ? 4 : 0);

// [{box, depth, y}, ...] from the top, and the height of all.
function tree(boxes, depth, top) {
  let y = top;
  const rows = [];
  for (const box of boxes) {
    const above = tree(box.feeds || [], depth + 1, y);
    rows.push(...above.rows, { box, depth, y: above.end });
    y = above.end + tallHeight(box) + GAP;
  }
  return { rows, end: y };
}

const TallBox = ({ box, x, y, width }) => (
  <Box box={box} x={x} y={y} width={width} height={tallHeight(box)}>
    <text class={box.isMore ? "more" : ""} x={x + 16} y={y + (box.note ? 21 : 29)}>{cut(box.name, "name", width - 32)}</text>
    <text class={`q ${box.mark || ""}`} x={x + 16} y={y + 38}>{cutNote(box, width - 32)}</text>
    {box.lines.filter(({ key }) => key).map((line, i) => (
      <text class={box.isAside ? "q" : "k"} x={x + 16} y={y + BOX + 8 + i * KEY}>
        {cut(line.key, "key", width - 100)}<tspan class="q"> {tellRate(line)}</tspan>
      </text>
    ))}
  </Box>
);

function Tall({ width, centre, into, outOf }) {
  const above = tree(into, 1, 0);
  const below = tree(outOf, 1, above.end + BOX + GAP);
  const most = Math.max(centre.rate || 0, highest([...into, ...outOf]));
  const rail = (depth) => (depth - 1) * INDENT + INDENT / 2;
  const middle = ({ box, y }) => y + tallHeight(box) / 2;
  // A feed leads to the next box below that stands further left. Lines end behind it, as its corners are round.
  const goal = (row, i) => {
    const next = above.rows.slice(i + 1).find(({ depth }) => depth < row.depth);
    return (next ? next.y : above.end) + BOX / 2;
  };
  const path = (row, end) => {
    const [x, y, turn] = [rail(row.depth), middle(row), end > row.y ? 8 : -8];
    return <path class={row.box.isAside ? "d" : "w"} stroke-width={row.box.isAside ? 1.5 : thickness(rateOfBox(row.box), most)}
      d={`M${row.depth * INDENT} ${y}H${x + 8}Q${x} ${y} ${x} ${y + turn}V${end}`} />;
  };
  return (
    <svg class="route" width={width} height={below.end} viewBox={`0 0 ${width} ${below.end}`} role="group" aria-label={t("Bindings of {name}", { name: centre.name })}>
      {above.rows.map((row, i) => path(row, goal(row, i)))}
      {below.rows.map((row) => path(row, above.end + BOX / 2))}
      {above.rows.map(({ box, depth, y }) => <TallBox box={box} x={depth * INDENT} y={y} width={width - depth * INDENT} />)}
      <Box box={centre} x={0} y={above.end} width={width} height={BOX} isCentre />
      {below.rows.map(({ box, depth, y }) => <TallBox box={box} x={depth * INDENT} y={y} width={width - depth * INDENT} />)}
    </svg>
  );
}

/* Props: centre (a box without lines; its `rate` is what comes in), into and outOf (boxes). */
export class RoutePicture extends Component {
  componentDidMount() {
    this.observer = new ResizeObserver(() => this.measure());
    this.observer.observe(this.place);
    this.measure();
  }

  componentWillUnmount() {
    this.observer.disconnect();
  }

  measure() {
    if (this.place.clientWidth !== this.state.width) this.setState({ width: this.place.clientWidth });
  }

  render({ centre, into, outOf }, { width }) {
    const Picture = width < LEAST_FLAT ? Tall : Flat;
    return <div ref={(place) => { this.place = place; }}>{width && <Picture width={width} centre={centre} into={into} outOf={outOf} />}</div>;
  }
}
