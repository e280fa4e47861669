// SPDX-License-Identifier: Apache-2.0
// Talks to an OpenID Connect provider: the authorization code flow with PKCE, refresh and logout. This file and its library
// are loaded only when they are needed. A `server` is a resource server of login_rules.js.
import oidc from "oidc-client-ts";
import { home, scoped } from "./session.js";

const PATIENCE_SECONDS = 20;

const clientOf = (server) => new oidc.OidcClient({
  authority: server.oauth_provider_url,
  metadataUrl: server.oauth_metadata_url,
  metadataSeed: server.end_session_endpoint ? { end_session_endpoint: server.end_session_endpoint } : undefined,
  client_id: server.oauth_client_id,
  client_secret: server.oauth_client_secret,
  scope: server.oauth_scopes || "openid profile",
  extraQueryParams: server.oauth_authorization_endpoint_params,
  extraTokenParams: server.oauth_token_endpoint_params,
  // Providers know RabbitMQ's two addresses.
  redirect_uri: `${home}js/oidc-oauth/login-callback.html`,
  post_logout_redirect_uri: home,
  stateStore: new oidc.WebStorageStateStore({ store: sessionStorage, prefix: scoped("oidc.") }),
  requestTimeoutInSeconds: PATIENCE_SECONDS,
});

function loginOf(server, answer, refreshToken) {
  const { id_token: idToken, scope, profile, expires_at: expiresAt } = answer;
  const signOn = { server, idToken, scope, profile, issued: Date.now() };
  // Without a time of expiry there is no time to renew.
  if (expiresAt) Object.assign(signOn, { expires: expiresAt * 1000, refreshToken: answer.refresh_token || refreshToken });
  return { authorization: `Bearer ${answer.access_token}`, signOn };
}

// The address of the provider's login page. The user comes back to the view that is open now.
export async function loginAddress(server) {
  // OpenID Connect makes the nonce optional in this flow, but Glewlwyd and others demand it. The library compares it with the ID token's.
  const nonce = crypto.getRandomValues(new Uint32Array(4)).join("-");
  const { url } = await clientOf(server).createSigninRequest({ nonce, state: { id: server.id, view: location.hash } });
  return url;
}

// Exchanges the code in the provider's answer for tokens. Returns {authorization, signOn, view}.
export async function finishLogin(servers, query) {
  const address = `${home}?${query}`;
  const { state: { data } } = await clientOf(servers[0]).readSigninResponseState(address);
  const server = servers.find(({ id }) => id === data.id);
  return { ...loginOf(server, await clientOf(server).processSigninResponse(address)), view: data.view };
}

// Returns what changes in the login. After a refusal it lasts as long as its access token. Throws if it is worth trying again.
export async function refresh(signOn) {
  const { server, refreshToken, idToken, scope, profile } = signOn;
  try {
    const state = { refresh_token: refreshToken, id_token: idToken, scope, profile };
    return loginOf(server, await clientOf(server).useRefreshToken({ state, extraTokenParams: server.oauth_token_endpoint_params }), refreshToken);
  } catch (error) {
    if (!(error instanceof oidc.ErrorResponse) || ["server_error", "temporarily_unavailable"].includes(error.error)) throw error;
    return { signOn: { ...signOn, refreshToken: null, issued: Date.now() } };
  }
}

// Revokes the refresh token where the provider can. Returns the address of its logout page, or null if it has none.
export async function logoutAddress({ server, refreshToken, idToken }) {
  const client = clientOf(server);
  if (refreshToken) await client.revokeToken(refreshToken, "refresh_token").catch(() => {});
  if (!(await client.metadataService.getEndSessionEndpoint())) return null;
  // The parameters of the authorization endpoint go along, as in RabbitMQ: some providers need them here, too.
  return (await client.createSignoutRequest({ id_token_hint: idToken })).url;
}
