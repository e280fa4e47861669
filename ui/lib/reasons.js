// SPDX-License-Identifier: Apache-2.0
// Why a queue grows, and what holds a consumer back: the API's words (docs/api.md) as sentences.
import { duration, rate, time } from "./format.js";
import { rateOf, steadyRate } from "./samples.js";
import { t } from "./text.js";

// A stream is meant to grow, also without consumers.
export const isStream = (queue) => queue.type === "stream";
export const isUnavailable = (queue) => queue.state === "down" || queue.state === "minority";
// A client that polls with basic.get is no consumer for the API.
export const isUnread = (queue) => queue.consumers === 0 && !queue.polled;
export const incoming = (queue) => rateOf(queue.message_stats, "publish");
export const outgoing = (queue) => rateOf(queue.message_stats, "deliver_get");
// Without acknowledgements a message is finished when it is sent.
const FINISHES = ["ack", "deliver_no_ack", "get_no_ack"];
const KEEPING_UP = 0.9;
export const growth = (queue) => (queue.messages_details || {}).rate || 0;

// A word or two for a table; null: it keeps up.
export function shortCause(queue) {
  const causes = {
    no_consumers: t("no consumer"),
    no_acks: t("no acks"),
    slow_consumers: t("slow consumers"),
    slow_network: t("slow network"),
    stopped_by_client: t("paused by the client"),
    delivery_paused: t("delivery paused"),
    rate_limit: t("rate limit"),
  };
  if (queue.growth_cause) return causes[queue.growth_cause];
  return !isStream(queue) && isUnread(queue) && queue.messages_ready > 0 && incoming(queue) > 0 ? causes.no_consumers : null;
}

// So many more of the same speed would finish what arrives.
const consumersMissing = (queue, into, out) => (out > 0 ? Math.ceil((into - out) / (out / queue.consumers)) : 0);

const CAUSES = {
  no_consumers: () => t("Messages are arriving, but nothing consumes them."),
  no_acks: () => t("Its consumers are not acknowledging."),
  slow_consumers: ({ consumers }) =>
    t("Messages arrive faster than {n:the consumer|the {n} consumers} can process them.", { n: consumers || 1 }),
  slow_network: () => t("Its consumers are not reading from the network fast enough."),
  stopped_by_client: () => t("Its consumers have paused delivery."),
  delivery_paused: () => t("Delivery from this queue is paused."),
  rate_limit: () => t("Messages arrive faster than its rate limit lets them out."),
};
// A node of a later version may know more causes.
const tellCause = (queue) => CAUSES[queue.growth_cause]?.(queue) ?? queue.growth_reason;

// [the cause, what more there is to say], or null when it does not grow.
export function whyItGrows(queue) {
  if (!queue.growth_cause) return null;
  const into = steadyRate(queue.message_stats, "publish");
  const out = steadyRate(queue.message_stats, ...FINISHES);
  const rates = t("{in}/s come in and {out}/s are processed.", { in: rate(into), out: rate(out) });
  const more = queue.growth_cause === "slow_consumers" ? consumersMissing(queue, into, out) : 0;
  const advice = more ? " " + t("{n} more {n:consumer|consumers} at this speed would keep up.", { n: more }) : "";
  return [tellCause(queue), rates + advice];
}

// One line for the list of the longest queues.
export function tellQueue(queue) {
  if (queue.messages === 0 && !incoming(queue)) return t("Empty");
  if (isStream(queue)) return t("A stream keeps its messages");
  if (queue.delivery_paused) return CAUSES.delivery_paused();
  if (queue.without_consumers_since && !queue.polled) return t("No consumer since {time}", { time: time(queue.without_consumers_since) });
  if (isUnread(queue)) return t("No consumer");
  if (queue.growth_cause) return tellCause(queue);
  if (growth(queue) < 0 && queue.seconds_to_drain > 0) return t("Draining, empty in {time}", { time: duration(queue.seconds_to_drain) });
  // Only a queue whose consumers finish about as much as arrives is said to keep up.
  const finished = rateOf(queue.message_stats, ...FINISHES);
  if (!finished) return queue.messages === queue.messages_delayed ? t("Only delayed messages") : t("Nothing was processed lately");
  return finished >= KEEPING_UP * incoming(queue) ? t("Keeping up") : t("More arrives than is processed");
}

// A consumer that is held back before it has used up its own prefetch has reached that of its queue.
export const isCapped = ({ held_back_by: obstacle, prefetch_count: own, messages_unacknowledged: unacked }) => obstacle === "prefetch used up" && (!own || unacked < own);

const OBSTACLES = {
  "prefetch used up": "Prefetch limit reached",
  "prefetch of the channel used up": "Channel prefetch limit reached",
  "no credit": "No credit",
  "slow network": "Slow network",
  "stopped by the client": "Paused by the client",
  "connection blocked": "Connection blocked",
  "waiting for the active consumer": "Standby (single active consumer)",
};
export const tellObstacle = (consumer) => (consumer.held_back_by ? t(OBSTACLES[consumer.held_back_by] || consumer.held_back_by) : null);

const HELD = {
  "prefetch used up": ["{tag} gets no more messages until it acknowledges some.", "It has reached its prefetch limit of {n}. Add consumers or speed them up."],
  "prefetch of the channel used up": ["{tag} gets no more messages until this channel acknowledges some.", "The limit is shared by all consumers on the channel."],
  "no credit": ["{tag} gets no more messages until its client gives it credit.", "Add consumers or speed them up."],
  "slow network": ["{tag} is not reading messages as fast as they are sent.", "Check the client and its network connection."],
  "stopped by the client": ["The client has paused delivery to {tag}.", "Delivery continues when the client resumes it."],
  "connection blocked": ["An alarm has blocked the connection of {tag}, so its acknowledgements are not being read.", "Use separate connections for publishing and consuming."],
};

const CAPPED = [HELD["prefetch used up"][0], "It has reached the max-prefetch of its queue's policy."];

// [what holds a consumer back, what helps], or null.
export function whyHeldBack(consumer) {
  const texts = isCapped(consumer) ? CAPPED : HELD[consumer.held_back_by];
  return texts ? texts.map((text) => t(text, { tag: consumer.consumer_tag, n: consumer.prefetch_count })) : null;
}
