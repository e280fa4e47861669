// SPDX-License-Identifier: Apache-2.0
// Debian's Glewlwyd, an OpenID Connect provider, with a database and a port of its own.
import { execFileSync, spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";

const PROGRAM = "/usr/bin/glewlwyd";
const SCHEMA = "/usr/share/dbconfig-common/data/glewlwyd/install/sqlite3";
const SHARE = "/usr/share/glewlwyd";
const TYPES = { html: "text/html", css: "text/css", js: "application/javascript", json: "application/json" };

export const isInstalled = existsSync(PROGRAM);

async function freePort() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return port;
}

function writeFiles(folder, port) {
  // The schema has an older name for the addresses after a logout than the plugin reads.
  const schema = readFileSync(SCHEMA, "utf8").replace('"post_logout_redirect_uri":{"multiple":false', '"post_logout_redirect_uris":{"multiple":true');
  execFileSync("sqlite3", [path.join(folder, "database")], { input: `PRAGMA synchronous = OFF;\n${schema}` });
  // The package's pages link to a configuration in /etc, and to the libraries of other packages.
  execFileSync("cp", ["--recursive", "--dereference", `${SHARE}/webapp`, folder]);
  rmSync(path.join(folder, "webapp/config.json"), { recursive: true });
  cpSync(`${SHARE}/templates/config.json`, path.join(folder, "webapp/config.json"));
  const types = Object.entries(TYPES).map(([ending, type]) => `{ extension = ".${ending}" mime_type = "${type}" }`);
  writeFileSync(path.join(folder, "conf"), `
    port = ${port}
    bind_address = "127.0.0.1"
    external_url = "http://127.0.0.1:${port}"
    login_url = "login.html"
    api_prefix = "api"
    static_files_path = "${folder}/webapp/"
    static_files_mime_types = (${types})
    allow_origin = "*"
    log_mode = "console"
    log_level = "ERROR"
    cookie_secure = 0
    admin_scope = "g_admin"
    profile_scope = "g_profile"
    user_module_path = "/usr/lib/glewlwyd/user"
    client_module_path = "/usr/lib/glewlwyd/client"
    user_auth_scheme_module_path = "/usr/lib/glewlwyd/scheme"
    plugin_module_path = "/usr/lib/glewlwyd/plugin"
    hash_algorithm = "SHA512"
    database = { type = "sqlite3" path = "${folder}/database" }\n`);
}

// Returns a function that posts to the provider's API as its administrator, whom the schema has with this password.
async function administrator(url) {
  const post = async (where, body, headers) => {
    const answer = await fetch(`${url}/api/${where}/`, { method: "POST", headers: { "Content-Type": "application/json", ...headers }, body: JSON.stringify(body) });
    if (!answer.ok) throw new Error(`Glewlwyd answers ${where} with ${answer.status}: ${await answer.text()}`);
    return answer;
  };
  const login = await post("auth", { username: "admin", password: "password" });
  const cookie = login.headers.get("set-cookie").split(";")[0];
  return (where, body) => post(where, body, { Cookie: cookie });
}

function pluginOf(issuer) {
  const pem = (type) => ({ type, format: "pem" });
  const keys = generateKeyPairSync("rsa", { modulusLength: 2048, publicKeyEncoding: pem("spki"), privateKeyEncoding: pem("pkcs8") });
  const parameters = {
    iss: issuer, "jwt-type": "rsa", "jwt-key-size": "256", key: keys.privateKey, cert: keys.publicKey, "jwks-show": true,
    "access-token-duration": 3600, "refresh-token-duration": 86400, "code-duration": 600, "subject-type": "public",
    "auth-type-code-enabled": true, "auth-type-refresh-enabled": true, "pkce-allowed": true, "pkce-required": true,
    "session-management-allowed": true, "session-cookie-name": "OIDC_SESSION", "session-cookie-expiration": 86400,
    "additional-parameters": [{ "user-parameter": "username", "token-parameter": "user_name" }],
  };
  return { module: "oidc", name: "oidc", display_name: "OpenID Connect", enabled: true, parameters };
}

// `until` waits for a condition. `atEnd` gets what stops the provider.
export async function startGlewlwyd(until, atEnd) {
  const folder = mkdtempSync(path.join(tmpdir(), "tokki-glewlwyd-"));
  atEnd(() => rmSync(folder, { recursive: true, force: true }));
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  writeFiles(folder, port);
  const child = spawn(PROGRAM, [`--config-file=${folder}/conf`], { stdio: ["ignore", "inherit", "inherit"] });
  const ended = once(child, "exit");
  atEnd(() => {
    child.kill("SIGKILL");
    return ended;
  });
  await until(() => fetch(`${url}/config/`).then(() => true, () => false), "Glewlwyd to listen");
  const post = await administrator(url);
  const issuer = `${url}/api/oidc`;
  await post("mod/plugin", pluginOf(issuer));
  return { url, issuer, post };
}
