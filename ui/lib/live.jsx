// SPDX-License-Identifier: Apache-2.0
// Views whose data are read again every 5 seconds.
import { Component, h } from "preact";
import { get, missingNodesOf } from "./api.js";
import { changeCount, onChange } from "./changes.js";
import { checkLogin } from "./login.js";
import { set, state, subscribe } from "./store.js";

const PERIOD_MS = 5000;
const SLOW_MS = 2000; // older data are dimmed

const SILENT_MS = 5000; // A frozen node refuses nothing, so only this time without any answer shows it.
let answerCount = 0;

const same = (a, b) => JSON.stringify(a) === JSON.stringify(b);

// The page names the nodes that are missing from the data of any view that it shows.
const missingByView = new Map();
function noteMissingNodes(view, data) {
  if (data) missingByView.set(view, Object.values(data).flatMap(missingNodesOf));
  else missingByView.delete(view);
  const missingNodes = [...new Set([...missingByView.values()].flat())].sort();
  if (!same(missingNodes, state.missingNodes)) set({ missingNodes });
}

// A source that the view can do without: when it is refused, its prop is undefined.
export const optional = (where) => ({ where });
const read = (source) => (typeof source === "string" ? get(source) : get(source.where).catch(() => undefined));

// `sources(props)` names what a view needs: {queue: "queues/%2F/a"}; null: nothing now. The view gets the answers as
// props of these names, `refresh()` to read at once, and `isStale` when it waits for other data. It is drawn when all are
// there, or at once if it `isEager`. When one is refused, the page says why; `Gone` is drawn when the object is not there.
// A view that `takesRefusal` gets a status 400 as the prop `refusal`, beside its last data. All read again after a change.
export function live(sources, View, { Gone = null, isEager = false, takesRefusal = false, period = PERIOD_MS } = {}) {
  return class Live extends Component {
    constructor(props) {
      super(props);
      this.refresh = this.refresh.bind(this);
      this.wake = () => { if (this.isDue) this.tick(); };
      this.turn = 0; // answers to older questions are thrown away; -1: the view is gone
    }

    componentDidMount() {
      document.addEventListener("visibilitychange", this.wake);
      this.leave = subscribe(this.wake);
      this.leaveChanges = onChange(() => { if (this.changes !== changeCount()) this.refresh(); });
      this.asked = sources(this.props);
      this.refresh();
    }

    componentDidUpdate() {
      if (!same(sources(this.props), this.asked)) this.refresh();
    }

    componentWillUnmount() {
      document.removeEventListener("visibilitychange", this.wake);
      this.leave();
      this.leaveChanges();
      clearTimeout(this.timer);
      clearTimeout(this.slow);
      this.turn = -1;
      noteMissingNodes(this, null);
    }

    async refresh() {
      if (this.turn < 0) return;
      const turn = ++this.turn;
      this.changes = changeCount();
      const asked = sources(this.props);
      clearTimeout(this.slow);
      this.slow = setTimeout(() => this.setState({ isStale: true }), SLOW_MS);
      this.asked = asked;
      this.isDue = false;
      clearTimeout(this.timer);
      const [askedAt, answersBefore] = [Date.now(), answerCount];
      const silent = setTimeout(() => { if (answerCount === answersBefore && !state.silentSince) set({ silentSince: askedAt }); }, SILENT_MS);
      try {
        const names = Object.keys(asked).filter((name) => asked[name] !== null);
        const answers = await Promise.all(names.map((name) => read(asked[name])));
        if (turn === this.turn) this.take({ data: Object.fromEntries(names.map((name, i) => [name, answers[i]])), refusal: null });
      } catch (refusal) {
        if (turn === this.turn) this.refuse(refusal);
      }
      clearTimeout(silent);
      if (turn === this.turn) this.timer = setTimeout(() => this.tick(), period);
    }

    take(result) {
      clearTimeout(this.slow);
      this.setState({ ...result, isStale: false });
      noteMissingNodes(this, result.data);
      answerCount++;
      if (state.silentSince) set({ silentSince: null });
    }

    refuse(refusal) {
      if (refusal.status === 401) checkLogin();
      if (refusal.status === 0 || refusal.status === 503) {
        clearTimeout(this.slow);
        if (!state.silentSince) set({ silentSince: Date.now() }); // the last numbers stay readable
      } else this.take({ data: takesRefusal && refusal.status === 400 ? this.state.data || {} : null, refusal });
    }

    // Paused, or in a hidden tab: asks again as soon as somebody looks.
    tick() {
      this.isDue = true;
      if (!document.hidden && state.isLive) this.refresh();
    }

    render(props, { data, refusal, isStale }) {
      if (refusal && refusal.status === 404 && Gone) return <Gone {...props} />;
      if (refusal && !data) return <p class="empty" role="alert">{refusal.message}</p>;
      if (!data && !isEager) return <div aria-busy="true" />;
      return (
        <div class={isStale ? "live stale" : "live"}>
          <View {...props} {...data} refusal={refusal} refresh={this.refresh} />
        </div>
      );
    }
  };
}
