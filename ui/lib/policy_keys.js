// SPDX-License-Identifier: Apache-2.0
// The keys of policies, as lib/settings.js wants them. Their table is generated from the broker's.
import { policyKeys } from "./queue_keys.gen.js";
import { writeValue } from "./settings.js";

export const keysOf = ({ isForOperators }) =>
  Object.fromEntries(policyKeys.filter((key) => key.isForOperators || !isForOperators).map((key) => [key.name, key]));

const all = keysOf({});

export const tellValue = (name, value) => writeValue(all, name, value);

export const tellDefinition = (definition) => Object.entries(definition).map(([name, value]) => `${name} ${tellValue(name, value)}`).join(", ");
