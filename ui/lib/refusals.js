// SPDX-License-Identifier: Apache-2.0
// What the broker refuses, in the reader's words.
import { t } from "./text.js";

const ACCESS = /^(?:ACCESS_REFUSED - )?(configure|write|read) access to (?:queue|exchange|topic) '(.*?)' in .*refused for user/;
const DENIED = {
  configure: "You do not have configure permission on {name}. Ask an administrator.",
  write: "You do not have write permission on {name}. Ask an administrator.",
  read: "You do not have read permission on {name}. Ask an administrator.",
};

// The broker refuses an argument in RabbitMQ's words, which end with an Erlang term.
const RANGE = /^(?:PRECONDITION_FAILED - )?invalid arg '([\w-]+)' .*: \{(?:(max_value_exceeded|value_too_large)|value_negative|value_zero|value_too_small),(-?\d+)\}$/s;

export function tellRefusal(reason) {
  const [, key, isLarge, value] = reason.match(RANGE) || [];
  if (key) return isLarge ? t("{value} is too large for {key}", { key, value }) : t("{value} is too small for {key}", { key, value });
  const [, right, name] = reason.match(ACCESS) || [];
  return right ? t(DENIED[right], { name }) : reason;
}
