// SPDX-License-Identifier: Apache-2.0
// What the user's permissions allow, so that nothing is offered that would be refused. The broker checks it again.
import { get } from "./api.js";
import { onChange } from "./changes.js";
import { may, set, state } from "./store.js";

// Who logged in. What other backends than the broker's own permit is not known.
export async function readUser() {
  const user = await get("whoami");
  const permissions = user.is_internal_user ? await get("whoami/permissions").catch(() => null) : null;
  set({ user: { ...user, permissions } });
}

// Who adds a virtual host, or changes permissions, may have changed his own.
onChange(async () => {
  if (!state.user?.permissions) return;
  const permissions = await get("whoami/permissions").catch(() => null);
  if (permissions && state.user) set({ user: { ...state.user, permissions } });
});

function fits(pattern, name) {
  if (!pattern) return name === "";
  try {
    return new RegExp(pattern).test(name);
  } catch {
    return true; // the broker's expressions can do more than a browser's
  }
}

// right: "configure", "write" or "read"; the default exchange is called amq.default.
export function permits(right, vhost, name) {
  const { permissions } = state.user;
  return !permissions || permissions.some((one) => one.vhost === vhost && fits(one[right], name));
}

// Is there a name with which he could make a queue or an exchange?
export const mayDeclare = () => !state.user.permissions || state.user.permissions.some(({ configure }) => configure && configure !== "^$");

// Monitors see every virtual host, but the queues and exchanges only of those where they have permissions.
export function hidesSome(vhosts) {
  const { permissions } = state.user;
  const isHidden = ({ name }) => (!state.vhost || name === state.vhost) && !permissions.some(({ vhost }) => vhost === name);
  return !may.administer() && Boolean(permissions) && vhosts.some(isHidden);
}
