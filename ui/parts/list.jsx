// SPDX-License-Identifier: Apache-2.0
// A long list: the broker filters, sorts and cuts it into pages; what is chosen stands in the address.
import { Component, h } from "preact";
import { live } from "../lib/live.jsx";
import { changeQuery, linkWith } from "../lib/route.js";
import { state } from "../lib/store.js";
import { t } from "../lib/text.js";
import { Search, SkipList } from "./basics.jsx";
import { Check } from "./form.jsx";
import { ColumnsIcon } from "./icons.jsx";
import { Menu } from "./menu.jsx";

const SIZES = [50, 100, 200, 500];
const SIZE_USUAL = 100;

/* A column: {name, title, group, draw(row, beside)}, and if it is so:
 *   isNumber   stands right
 *   sort       what the API sorts by; without it nobody can
 *   isExtra    is shown only to who asks for it
 *   fold       its place in a row of a phone: name, total, sp, held, chg, time or vhost; with " titled" its title precedes it
 *   foldTitle  its title there, where the name of its group is not seen
 *   width      in pixels; the first column has none and gets the rest
 *   isQuiet    stands back
 *   isRate     "/s" follows where no head says so: on a phone
 *   goes       its turn to go when names would have too little room, 1: first; without it stays */

// ---- which columns the reader wants ----

const chosenKey = (name) => `columns.${name}`;
function chosenColumns(name, columns) {
  const saved = JSON.parse(localStorage.getItem(chosenKey(name)) || "{}");
  return columns.filter((column) => saved[column.name] ?? !column.isExtra);
}

// The column "vhost" is shown unasked when the rows may be of several virtual hosts.
const withVhost = (columns, vhosts) =>
  (state.vhost || !(vhosts?.total_count > 1) ? columns : columns.map((column) => (column.name === "vhost" ? { ...column, isExtra: false, fold: "vhost" } : column)));

function ColumnMenu({ name, columns, onChange }) {
  const shown = chosenColumns(name, columns);
  const choose = (column, isShown) => {
    const saved = JSON.parse(localStorage.getItem(chosenKey(name)) || "{}");
    localStorage.setItem(chosenKey(name), JSON.stringify({ ...saved, [column.name]: isShown }));
    onChange();
  };
  const groups = [...new Set(columns.map(({ group }) => group))];
  return (
    <div class="wide-only">
      <Menu label={t("Columns")} icon={<ColumnsIcon />} kind="">
        {groups.map((group) => (
          <fieldset>
            <legend>{t(group)}</legend>
            {columns.filter((column) => column.group === group).map((column) => (
              <label>
                <input type="checkbox" checked={shown.includes(column)} disabled={column.fold === "name"}
                  onChange={(e) => choose(column, e.target.checked)} />{t(column.title)}
              </label>
            ))}
          </fieldset>
        ))}
      </Menu>
    </div>
  );
}

// ---- the table ----

const classes = (column, isFirst) =>
  [column.isQuiet && "quiet", column.isNumber && "num", column.isRate && "rate", column.fold, isFirst && "g"].filter(Boolean).join(" ");

const LEAST_NAME = 240;
const FOLDED = 760; // page.css then makes two lines of each row

// Those that fit beside the names.
function fitting(columns, room) {
  if (!room || innerWidth <= FOLDED) return columns;
  let left = room - LEAST_NAME - columns.reduce((all, { width = 0 }) => all + width, 0);
  const gone = new Set();
  for (const column of columns.filter(({ goes }) => goes).reverse().sort((a, b) => a.goes - b.goes)) {
    if (left >= 0) break;
    gone.add(column);
    left += column.width;
  }
  return columns.filter((column) => !gone.has(column)).map((column) => (column.width || left >= 0 ? column : { ...column, width: LEAST_NAME }));
}

function GroupHeads({ columns }) {
  const groups = [];
  for (const column of columns) {
    const last = groups[groups.length - 1];
    if (last && last.group === column.group) last.span++;
    else groups.push({ group: column.group, span: 1 });
  }
  if (groups.length === 1) return null;
  return (
    <tr class="groups">
      {groups.map(({ group, span }, i) => <th colSpan={span} scope="colgroup" class={i ? "g" : ""}><span>{t(group)}</span></th>)}
    </tr>
  );
}

function Head({ column, sorting, isFirst }) {
  const isSorted = column.sort && column.sort === sorting.sort;
  const flip = () => changeQuery({ sort: column.sort, up: isSorted ? (sorting.up ? "" : "1") : column.isNumber ? "" : "1", page: "" });
  return (
    <th class={classes(column, isFirst)} aria-sort={isSorted ? (sorting.up ? "ascending" : "descending") : null}>
      {column.sort ? <button onClick={flip}>{t(column.title)}</button> : t(column.title)}
    </th>
  );
}

// Rows keep their order while the pointer or the focus is among them.
class Rows extends Component {
  constructor(props) {
    super(props);
    this.hold = () => { this.isHeld = true; };
    this.free = () => { this.isHeld = false; };
  }

  shouldComponentUpdate(next) {
    if (next.address !== this.props.address) this.isHeld = false;
    return true;
  }

  order(items, keyOf) {
    if (this.isHeld && this.shown) {
      const now = new Map(items.map((item) => [keyOf(item), item]));
      return this.shown.map((old) => now.get(keyOf(old)) || old);
    }
    return items;
  }

  render({ items, columns, keyOf, beside }) {
    this.shown = this.order(items, keyOf);
    return (
      <tbody onMouseEnter={this.hold} onMouseLeave={this.free} onFocusIn={this.hold} onFocusOut={this.free}>
        {this.shown.map((item) => (
          <tr key={keyOf(item)}>
            {columns.map((column, i) => (
              <td class={classes(column, i > 0 && columns[i - 1].group !== column.group)} data-title={t(column.foldTitle || column.title)}>{column.draw(item, beside)}</td>
            ))}
          </tr>
        ))}
      </tbody>
    );
  }
}

class Table extends Component {
  componentDidMount() {
    this.observer = new ResizeObserver(() => this.measure());
    this.observer.observe(this.base.parentNode);
    this.measure();
  }

  componentWillUnmount() {
    this.observer.disconnect();
  }

  measure() {
    const room = this.base.parentNode.clientWidth;
    if (room !== this.state.room) this.setState({ room });
  }

  render({ columns: chosen, items, sorting, keyOf, address, beside }, { room }) {
    const columns = fitting(chosen, room);
    return (
      <table class={chosen.some(({ fold }) => fold === "sp") ? "queues fold" : "queues fold flush"}>
        <colgroup>{columns.map(({ width }) => <col style={{ width: width || "auto" }} />)}</colgroup>
        <thead>
          <GroupHeads columns={columns} />
          <tr>{columns.map((column, i) => <Head column={column} sorting={sorting} isFirst={i > 0 && columns[i - 1].group !== column.group} />)}</tr>
        </thead>
        <Rows items={items} columns={columns} keyOf={keyOf} address={address} beside={beside} />
      </table>
    );
  }
}

// ---- pages ----

function pageNumbers(page, count) {
  const near = [1, 2, page - 1, page, page + 1, count].filter((n) => n >= 1 && n <= count);
  return [...new Set(near)].sort((a, b) => a - b);
}

const PageLink = ({ name, page, title, isOpen }) => (
  <a href={linkWith({ [name]: page })} aria-current={isOpen ? "page" : null} class={title || isOpen ? "" : "wide-only"}>{title || page}</a>
);

// name: what the page is called in the address. size: the reader may choose how many rows it has.
export function Pager({ answer, size, name = "page" }) {
  const { page, page_count: pages, filtered_count: found, item_count: here } = answer;
  const first = (page - 1) * answer.page_size + 1;
  const numbers = pageNumbers(page, pages);
  return (
    <div class="pager">
      <span>{here ? t("{first}–{last} of {all}", { first, last: first + here - 1, all: found }) : t("None")}</span>
      {size && found > SIZES[0] && (
        <label class="wide-only">{t("Rows")}
          <select value={size} onChange={(e) => changeQuery({ size: e.target.value, page: "" })}>{SIZES.map((n) => <option value={n}>{n}</option>)}</select>
        </label>
      )}
      {pages > 1 && (
        <nav aria-label={t("Result pages")}>
          {page > 1 && <PageLink name={name} page={page - 1} title={t("Previous")} />}
          {numbers.map((n, i) => [i > 0 && n > numbers[i - 1] + 1 && <span class="wide-only">…</span>, <PageLink name={name} page={n} isOpen={n === page} />])}
          {page < pages && <PageLink name={name} page={page + 1} title={t("Next")} />}
        </nav>
      )}
    </div>
  );
}

// ---- the whole ----

export const NameFilter = ({ query }) => (
  <div class="filter">
    <Search label={t("Filter by name")} value={query.name} onInput={(text) => changeQuery({ name: text, page: "" })} />
    <Check title={t("Regex")} checked={Boolean(query.regex)} onChange={(isOn) => changeQuery({ regex: isOn ? "1" : "", page: "" })} />
  </div>
);

/* What of the address goes to the API. */
function question({ where, usual, samples, views, query }) {
  const { sort = usual.sort, up = query.sort ? "" : usual.up || "", page = 1, size = SIZE_USUAL, name = "", regex, view = "all" } = query;
  const search = new URLSearchParams({ page, page_size: size, sort, missing_as_zero: true });
  if (!up) search.set("sort_reverse", "true");
  if (name) search.set("name", name);
  if (name && regex) search.set("use_regex", "true");
  if (views) search.set("view", view);
  return `${where()}${where().includes("?") ? "&" : "?"}${search}${samples ? "&" + samples : ""}`;
}

const sources = (props) => ({
  answer: question(props),
  beside: props.besides?.() ?? null,
  vhosts: props.columns.some(({ name }) => name === "vhost") ? "vhosts?page=1&page_size=1&columns=name" : null,
});
const NO_ANSWER = { items: [], views: {} };

/* Props: name (for what the browser remembers), where() (the API's path), columns, keyOf(row), query (of the address),
 * usual ({sort, up}: the order at first), samples (more arguments), views(answer), end (buttons), empty (what to do when
 * there is none at all), none(query) (what to say when nothing fits), besides() (a second source, whose answer the
 * columns get). */
export const List = live(sources, class extends Component {
  renderNone({ query, none }) {
    return (
      <p class="empty">
        {query.name && query.regex ? t("No name matches “{name}”.", query) : none ? none(query) : t("No name contains “{name}”.", query)}
        {query.name && <button class="btn link" onClick={() => changeQuery({ name: "", page: "" })}>{t("Clear filter")}</button>}
      </p>
    );
  }

  render(props) {
    const { name, keyOf, query, usual, answer = NO_ANSWER, refusal, views, end, empty, refresh } = props;
    const columns = withVhost(props.columns, props.vhosts);
    const isUnfinished = refusal && query.name && query.regex;
    const shown = chosenColumns(name, columns);
    const sorting = query.sort ? query : { ...usual, ...query };
    if (empty && !answer.total_count && !query.name && !query.view) return empty(refresh);
    return (
      <div>
        <div class="bar">
          <NameFilter query={query} />
          {views && views(answer)}
          <div class="end"><ColumnMenu name={name} columns={columns} onChange={() => this.setState({})} />{end && end(refresh)}</div>
        </div>
        {refusal && <p class="hint bad lead" role="alert">{isUnfinished ? t("This regular expression is incomplete or invalid. The list shows the last result.") : refusal.message}</p>}
        <SkipList count={answer.items.length} />
        <Table columns={shown} items={answer.items} sorting={sorting} keyOf={keyOf} address={location.hash} beside={props.beside} />
        {answer.items.length ? <Pager answer={answer} size={query.size || SIZE_USUAL} /> : !refusal && this.renderNone(props)}
      </div>
    );
  }
}, { takesRefusal: true });

