// SPDX-License-Identifier: Apache-2.0
// Name and password, and a button for each provider of single sign-on.
import { Component, h } from "preact";
import { logIn, logInAt, logOutAtProvider } from "../lib/login.js";
import { state } from "../lib/store.js";
import { t } from "../lib/text.js";
import { LanguageButton, ThemeButton } from "../parts/header.jsx";
import { Rabbit } from "../parts/icons.jsx";

const isSameComputer = () => ["localhost", "127.0.0.1", "[::1]"].includes(location.hostname);

function explain({ kind, message, url }) {
  switch (kind) {
    case "silence": return t("The broker is not responding.");
    case "broker": return message;
    case "password": return t("Wrong username or password, or this user has no access to the management UI.");
    case "ended": return t("Your session has ended. Log in again.");
    case "token": case "not_authorised": return t("This account has no access to the management UI. Its token must be valid for this broker and grant a tag such as management.");
    case "provider": return t("Single sign-on failed: {message}", { message });
    case "unreachable": return t("Cannot reach the identity provider at {url}: {message}", { url, message });
    case "insecure": return t("Single sign-on needs HTTPS. Open this page at its https:// address.");
    case "logout": return t("You are logged out here, but the identity provider did not respond. You may still be logged in there.");
    case "not_enabled": return t("This broker does not accept logins that start at the identity provider.");
    case "token_too_long": return t("The access token is longer than the 4 KB that a browser can pass on.");
    default: return "";
  }
}

class PasswordForm extends Component {
  async submit(event) {
    event.preventDefault();
    await logIn(this.name.value, this.password.value);
    this.password?.select();
  }

  render({ isFirst, trouble, hasHint }) {
    return (
      <form onSubmit={(event) => this.submit(event)}>
        <div>
          <label class="lab" for="name">{t("Username")}</label>
          <input id="name" autocomplete="username" autocapitalize="none" spellcheck={false} ref={(input) => { this.name = input; }} />
        </div>
        <div>
          <label class="lab" for="password">{t("Password")}</label>
          <input id="password" type="password" autocomplete="current-password" aria-invalid={trouble ? "true" : null}
            aria-describedby="refusal" ref={(input) => { this.password = input; }} />
          <p class="hint bad" id="refusal" role="alert">{trouble ? explain(trouble) : ""}</p>
        </div>
        <button class={isFirst ? "btn main" : "btn"}>{t("Log in")}</button>
        {hasHint && <p class="hint">{t("A new broker accepts guest / guest from localhost.")}</p>}
      </form>
    );
  }
}

const titleOf = ({ label, id }, isAlone) => (label || !isAlone ? t("Log in with {name}", { name: label || id }) : t("Log in with single sign-on"));

const Providers = ({ servers, isFirst }) => (
  <div class="ways">
    {servers.map((server, i) => (
      <button class={isFirst && i === 0 ? "btn main" : "btn"} onClick={() => logInAt(server)}>{titleOf(server, servers.length === 1)}</button>
    ))}
  </div>
);

const Trouble = ({ trouble }) => (
  <div role="alert">
    <p class={trouble.kind === "ended" ? "quiet" : "hint bad"}>{explain(trouble)}</p>
    {trouble.kind === "token" && trouble.signOn?.server && (
      <button class="btn link" onClick={() => logOutAtProvider(trouble.signOn)}>{t("Use another account")}</button>
    )}
  </div>
);

export class Login extends Component {
  componentDidMount() {
    document.title = `${t("Log in")} · TokkiMQ`;
    this.base.querySelector("input, .btn.main")?.focus();
  }

  render() {
    const { loginRules: { servers, hasPassword, isPasswordFirst }, loginTrouble: trouble } = state;
    const isOfPassword = trouble?.kind === "password";
    const providers = servers.length > 0 && <Providers key="providers" servers={servers} isFirst={!isPasswordFirst} />;
    const password = hasPassword && (
      <PasswordForm key="password" isFirst={isPasswordFirst} trouble={isOfPassword && trouble} hasHint={!providers && isSameComputer()} />
    );
    return (
      <main class="door">
        <div class="tools"><LanguageButton /><ThemeButton /></div>
        <div class="ways">
          <h1 class="brand"><Rabbit />TokkiMQ</h1>
          {trouble && !isOfPassword && <Trouble trouble={trouble} />}
          {isPasswordFirst ? password : providers}
          {providers && password && <p class="or">{t("or")}</p>}
          {isPasswordFirst ? providers : password}
          {!providers && !password && <p class="quiet">{t("This broker accepts no passwords here, and single sign-on is not set up.")}</p>}
        </div>
      </main>
    );
  }
}
