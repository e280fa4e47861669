// SPDX-License-Identifier: Apache-2.0
// The views of the Admin tab, each in its frame.
import { Audit } from "./audit.jsx";
import { Backup } from "./backup.jsx";
import { Cluster } from "./cluster.jsx";
import { Definitions } from "./definitions.jsx";
import { FeatureFlags } from "./feature_flags.jsx";
import { Federation } from "./federation.jsx";
import { framed } from "./frame.jsx";
import { Limits } from "./limits.jsx";
import { Parameters } from "./parameters.jsx";
import { Plugins } from "./plugins.jsx";
import { OperatorPolicies, Policies } from "./policies.jsx";
import { Shovels } from "./shovels.jsx";
import { Traces } from "./traces.jsx";
import { Biographies } from "./biographies.jsx";
import { User } from "./user.jsx";
import { Users } from "./users.jsx";
import { Vhost } from "./vhost.jsx";
import { Vhosts } from "./vhosts.jsx";

export const admin = {
  Users: framed("users", Users),
  User: framed("users", User),
  Vhosts: framed("vhosts", Vhosts),
  Vhost: framed("vhosts", Vhost),
  Policies: framed("policies", Policies),
  OperatorPolicies: framed("policies", OperatorPolicies),
  Limits: framed("limits", Limits),
  Shovels: framed("shovels", Shovels),
  Federation: framed("federation", Federation),
  Parameters: framed("parameters", Parameters),
  Definitions: framed("definitions", Definitions),
  Backup: framed("backup", Backup),
  FeatureFlags: framed("feature-flags", FeatureFlags),
  Plugins: framed("plugins", Plugins),
  Traces: framed("traces", Traces),
  Biographies: framed("biographies", Biographies),
  Audit: framed("audit", Audit),
  Cluster: framed("cluster-name", Cluster),
};
