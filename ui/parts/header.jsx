// SPDX-License-Identifier: Apache-2.0
// The head of every view: tabs, virtual host, pause, language, theme, user.
import { Component, h } from "preact";
import { adminStart } from "../lib/admin_pages.js";
import { live } from "../lib/live.jsx";
import { logOut } from "../lib/login.js";
import { set, state } from "../lib/store.js";
import { language, switchLanguage, t } from "../lib/text.js";
import { switchTheme } from "../lib/theme.js";
import { MoonIcon, PauseIcon, PlayIcon, Rabbit } from "./icons.jsx";
import { Menu } from "./menu.jsx";

const TABS = [
  ["", "Overview"],
  ["connections", "Connections"],
  ["channels", "Channels"],
  ["exchanges", "Exchanges"],
  ["queues", "Queues and Streams"],
  ["admin", "Admin"],
];

// Whatever a tab shows first, the open one stays in sight on a phone.
class Tabs extends Component {
  componentDidMount() {
    this.show();
    this.bar.addEventListener("scroll", () => this.fade());
    addEventListener("resize", () => this.fade());
  }

  componentDidUpdate(before) {
    if (before.tab !== this.props.tab) this.show();
  }

  show() {
    const open = this.bar.querySelector("[aria-current]");
    if (open) this.bar.scrollLeft = open.offsetLeft - 60;
    this.fade();
  }

  fade() {
    this.bar.classList.toggle("goes-on", this.bar.scrollWidth - this.bar.clientWidth - this.bar.scrollLeft > 4);
  }

  render({ tab }) {
    return (
      <nav class="tabs" aria-label={t("Pages")} ref={(bar) => { this.bar = bar; }}>
        {TABS.map(([path, title]) => (
          <a href={`#/${path === "admin" ? adminStart() : path}`} aria-current={path === tab ? "page" : null}>{t(title)}</a>
        ))}
      </nav>
    );
  }
}

const VhostChoice = ({ vhosts }) => (
  <label class="vh">
    <span class="sr">{t("Virtual host")}</span>
    <select value={state.vhost} onChange={(e) => set({ vhost: e.target.value })}>
      <option value="">{t("All virtual hosts")}</option>
      {vhosts.map(({ name }) => <option value={name}>{name}</option>)}
    </select>
  </label>
);

const tellLive = () => (state.silentSince ? t("No response") : t("Live"));

const LiveButton = () => (
  <button class="btn plain" aria-pressed={String(state.isLive)} onClick={() => set({ isLive: !state.isLive })}>
    {state.isLive ? <PauseIcon /> : <PlayIcon />}<span>{state.isLive ? tellLive() : t("Paused")}</span>
  </button>
);

export const LanguageButton = () => (
  <button class="btn plain" lang={language === "ko" ? "en" : "ko"}
    onClick={async () => { await switchLanguage(); set({}); }}>{language === "ko" ? "English" : "한국어"}</button>
);

export const ThemeButton = () => (
  <button class="btn plain" aria-label={t("Switch theme")} onClick={switchTheme}><MoonIcon /></button>
);

// A phone has them in the user's menu.
const Switches = () => <div><LiveButton /><LanguageButton /><ThemeButton /></div>;

const UserMenu = () => (
  <Menu label={state.user.name}>
    <p class="quiet">{state.user.tags.join(", ") || t("no tags")}</p>
    <div class="switches narrow-only"><Switches /></div>
    <button class="btn plain" onClick={logOut}>{t("Log out")}</button>
  </Menu>
);

const sources = () => ({ vhosts: "vhosts?columns=name", cluster: "cluster-name" });

export const Header = live(sources, ({ tab, vhosts, cluster }) => (
  <header class="hd">
    <a class="brand" href="#/"><Rabbit />TokkiMQ</a>
    <span class="where" title={cluster.name}>{cluster.name}</span>
    <Tabs tab={tab} />
    <div class="tools">
      <VhostChoice vhosts={vhosts} />
      <div class="switches wide-only"><Switches /></div>
      <UserMenu />
    </div>
  </header>
), { period: 30000 });
