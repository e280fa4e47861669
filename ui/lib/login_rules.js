// SPDX-License-Identifier: Apache-2.0
// The ways to log in that the broker offers (api/auth), and what a portal or a proxy has left for the page.

async function read(where) {
  const answer = await fetch(where);
  if (!answer.ok) throw new Error(answer.statusText);
  return answer.json();
}

const place = ({ index }) => Number(index || 0);
export const isOfPortal = (server) => server.oauth_initiated_logon_type === "idp_initiated";

// A resource server inherits the keys that it does not set.
function serversOf({ oauth_resource_servers: servers, ...shared }) {
  return Object.values(servers).map((server) => ({ ...shared, ...server })).sort((a, b) => place(a) - place(b));
}

// Returns {servers, hasPassword, isPasswordFirst, token}. The first server is the preferred one.
export async function readLoginRules() {
  const rules = await read("api/auth").catch(() => ({}));
  const takesPassword = !rules.disable_basic_auth;
  if (!rules.oauth_enabled) return { servers: [], hasPassword: takesPassword, isPasswordFirst: true };
  const servers = serversOf(rules);
  const hasPassword = takesPassword && !rules.oauth_disable_basic_auth;
  const { access_token: token, strict_auth_mechanism: only, preferred_auth_mechanism: preferred } = await read("login-handover").catch(() => ({}));
  const choice = only || preferred;
  const chosen = servers.find(({ id }) => choice === `oauth2:${id}`);
  if (choice === "basic" && hasPassword) return { servers: only ? [] : servers, hasPassword, isPasswordFirst: true, token };
  if (chosen && only) return { servers: [chosen], hasPassword: false, token };
  return { servers: chosen ? [chosen, ...servers.filter((server) => server !== chosen)] : servers, hasPassword, token };
}
