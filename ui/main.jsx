// SPDX-License-Identifier: Apache-2.0
// The start of the page: language, theme, login, and which view an address shows.
import { Component, h, render } from "preact";
import { containFaults } from "./lib/faults.jsx";
import { keepFocus } from "./lib/focus.js";
import { onKey } from "./lib/keys.js";
import { resumeLogin } from "./lib/login.js";
import { readRoute } from "./lib/route.js";
import { state, subscribe } from "./lib/store.js";
import { loadLanguage, t } from "./lib/text.js";
import { applyTheme } from "./lib/theme.js";
import { views } from "./pages/views.js";
import { Header } from "./parts/header.jsx";
import { Login } from "./pages/login.jsx";
import { Silence } from "./parts/silence.jsx";
import { Tray } from "./parts/tray.jsx";

class App extends Component {
  constructor() {
    super();
    this.state = { route: readRoute() };
    addEventListener("hashchange", () => {
      const before = this.state.route.parts.join("/");
      this.setState({ route: readRoute() });
      if (this.state.route.parts.join("/") !== before) scrollTo(0, 0);
    });
    subscribe(() => this.setState({}));
    addEventListener("keydown", onKey);
    this.heading = new MutationObserver(() => this.findHeading());
  }

  // Who opened another view by a link that has gone with the old one is at its heading, and not at the start of the page.
  componentDidUpdate(_, { route }) {
    if (route.parts.join("/") === this.state.route.parts.join("/") || !state.user) return;
    this.heading.observe(document.getElementById("main"), { childList: true, subtree: true });
    this.findHeading();
  }

  findHeading() {
    const heading = document.querySelector("main h1");
    if (heading && document.activeElement === document.body) {
      heading.tabIndex = -1;
      heading.focus({ preventScroll: true });
    }
    if (heading || document.activeElement !== document.body) this.heading.disconnect();
  }

  render(_, { route }) {
    if (!state.user) return <Login />;
    const [first, ...names] = route.parts;
    const view = views.find((row) => row.path === first && (row.names || 0) === names.filter(Boolean).length) || views[0];
    document.title = `${(view.isList ? "" : names[names.length - 1]) || t(view.title)} · TokkiMQ`;
    return (
      <div>
        <a class="skip" href="#main" onClick={(e) => { e.preventDefault(); document.getElementById("main").focus(); }}>{t("Skip to content")}</a>
        <Header tab={view.tab} />
        <Silence />
        <main id="main" tabIndex="-1">
          <view.View key={view.stays ? first : first + names.join("/")} names={names} query={route.query} />
        </main>
        <Tray />
      </div>
    );
  }
}

async function start() {
  containFaults();
  keepFocus();
  applyTheme();
  await Promise.all([loadLanguage(), resumeLogin()]);
  render(<App />, document.body);
}
start();
