// SPDX-License-Identifier: Apache-2.0
// The arguments that forms offer for a type of queue.
import { queueArguments } from "./queue_keys.gen.js";

// Returns them by name. A stream's own arguments come first.
export const argumentsOfType = (type) => Object.fromEntries(queueArguments
  .filter(({ types }) => types.includes(type))
  .sort((a, b) => (b.group === "Streams") - (a.group === "Streams")).map((one) => [one.name, one]));
