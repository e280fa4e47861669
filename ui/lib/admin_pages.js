// SPDX-License-Identifier: Apache-2.0
// The pages of the Admin tab, in the order of its menu, and who may see them.
import { may } from "./store.js";

const everybody = () => true;
const seesLinks = () => may.monitor() || may.makePolicies();

export const adminPages = [
  { path: "users", title: "Users", may: may.administer },
  { path: "vhosts", title: "Virtual hosts", may: everybody },
  { path: "policies", title: "Policies", may: everybody },
  { path: "limits", title: "Limits", may: everybody },
  { path: "shovels", title: "Shovels", may: seesLinks },
  { path: "federation", title: "Federation", may: seesLinks },
  { path: "parameters", title: "Parameters", may: may.makePolicies },
  { path: "definitions", title: "Definitions", may: may.administer },
  { path: "backup", title: "Backup", may: may.administer },
  { path: "feature-flags", title: "Feature flags", may: everybody },
  { path: "plugins", title: "Plugins", may: may.monitor },
  { path: "traces", title: "Tracing", may: may.administer },
  { path: "biographies", title: "Message history", may: may.administer },
  { path: "audit", title: "Audit log", may: may.administer },
  { path: "cluster-name", title: "Cluster", may: everybody },
];

// What the tab opens.
export const adminStart = () => adminPages.find((page) => page.may()).path;
