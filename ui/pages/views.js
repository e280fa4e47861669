// SPDX-License-Identifier: Apache-2.0
// Every view and its address, #/path/name/...: those of RabbitMQ's page, so that guides and bookmarks keep working.
import { admin } from "./admin/views.js";
import { Channel } from "./channel.jsx";
import { Channels } from "./channels.jsx";
import { Connection, StreamConnection } from "./connection.jsx";
import { Connections, StreamConnections } from "./connections.jsx";
import { Exchange } from "./exchange.jsx";
import { Exchanges } from "./exchanges.jsx";
import { Node } from "./node.jsx";
import { Overview } from "./overview.jsx";
import { Queue } from "./queue.jsx";
import { Queues } from "./queues.jsx";

// names: how many follow the path. stays: it is not drawn anew when they change. isList: they name no object.
export const views = [
  { path: "", View: Overview, tab: "", title: "Overview" },
  { path: "nodes", names: 1, View: Node, tab: "", title: "Node" },
  { path: "connections", View: Connections, tab: "connections", title: "Connections" },
  { path: "connections", names: 1, View: Connection, tab: "connections", title: "Connection" },
  { path: "stream", names: 1, View: StreamConnections, tab: "connections", title: "Stream connections", isList: true },
  { path: "stream", names: 3, View: StreamConnection, tab: "connections", title: "Connection" },
  { path: "channels", View: Channels, tab: "channels", title: "Channels" },
  { path: "channels", names: 1, View: Channel, tab: "channels", title: "Channel" },
  { path: "exchanges", View: Exchanges, tab: "exchanges", title: "Exchanges" },
  { path: "exchanges", names: 2, View: Exchange, tab: "exchanges", title: "Exchange" },
  { path: "queues", View: Queues, tab: "queues", title: "Queues and Streams" },
  { path: "queues", names: 2, View: Queue, tab: "queues", title: "Queue" },
  { path: "users", View: admin.Users, tab: "admin", title: "Users" },
  { path: "users", names: 1, View: admin.User, tab: "admin", title: "User" },
  { path: "vhosts", View: admin.Vhosts, tab: "admin", title: "Virtual hosts" },
  { path: "vhosts", names: 1, View: admin.Vhost, tab: "admin", title: "Virtual host" },
  { path: "policies", View: admin.Policies, tab: "admin", title: "Policies", stays: true },
  { path: "policies", names: 2, View: admin.Policies, tab: "admin", title: "Policies", stays: true },
  { path: "operator-policies", View: admin.OperatorPolicies, tab: "admin", title: "Operator policies", stays: true },
  { path: "operator-policies", names: 2, View: admin.OperatorPolicies, tab: "admin", title: "Operator policies", stays: true },
  { path: "limits", View: admin.Limits, tab: "admin", title: "Limits" },
  { path: "shovels", View: admin.Shovels, tab: "admin", title: "Shovels" },
  { path: "dynamic-shovels", View: admin.Shovels, tab: "admin", title: "Shovels" },
  { path: "dynamic-shovels", names: 2, View: admin.Shovels, tab: "admin", title: "Shovels" },
  { path: "federation", View: admin.Federation, tab: "admin", title: "Federation" },
  { path: "federation-upstreams", View: admin.Federation, tab: "admin", title: "Federation" },
  { path: "federation-upstreams", names: 2, View: admin.Federation, tab: "admin", title: "Federation" },
  { path: "parameters", View: admin.Parameters, tab: "admin", title: "Parameters" },
  { path: "definitions", View: admin.Definitions, tab: "admin", title: "Definitions" },
  { path: "backup", View: admin.Backup, tab: "admin", title: "Backup" },
  { path: "feature-flags", View: admin.FeatureFlags, tab: "admin", title: "Feature flags" },
  { path: "deprecated-features", View: admin.FeatureFlags, tab: "admin", title: "Feature flags" },
  { path: "plugins", View: admin.Plugins, tab: "admin", title: "Plugins" },
  { path: "traces", View: admin.Traces, tab: "admin", title: "Tracing" },
  { path: "biographies", View: admin.Biographies, tab: "admin", title: "Message history" },
  { path: "audit", View: admin.Audit, tab: "admin", title: "Audit log" },
  { path: "cluster-name", View: admin.Cluster, tab: "admin", title: "Cluster" },
];
