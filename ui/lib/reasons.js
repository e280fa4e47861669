// SPDX-License-Identifier: Apache-2.0
// Why a queue grows, and what holds a consumer back: the API's words (docs/api.md) as sentences.
import { duration, rate, time } from "./format.js";
import { rateOf, steadyRate } from "./samples.js";
import { t } from "./text.js";

// A stream is meant to grow, also without consumers.
export const isStream = (queue) => queue.type === "stream";
export const incoming = (queue) => rateOf(queue.message_stats, "publish");
export const outgoing = (queue) => rateOf(queue.message_stats, "deliver_get");
// Without acknowledgements a message is finished when it is sent.
const FINISHES = ["ack", "deliver_no_ack", "get_no_ack"];
export const growth = (queue) => (queue.messages_details || {}).rate || 0;

// A word or two for a table; null: it keeps up.
export function shortCause(queue) {
  const causes = {
    no_consumers: t("no consumer"),
    no_acks: t("no acks"),
    slow_consumers: t("slow consumers"),
    slow_network: t("slow network"),
    stopped_by_client: t("stopped by the client"),
  };
  if (queue.growth_cause) return causes[queue.growth_cause];
  return !isStream(queue) && queue.consumers === 0 && queue.messages_ready > 0 && incoming(queue) > 0 ? causes.no_consumers : null;
}

// So many more of the same speed would finish what arrives.
const consumersMissing = (queue, into, out) => (out > 0 ? Math.ceil((into - out) / (out / queue.consumers)) : 0);

const CAUSES = {
  no_consumers: () => t("Messages arrive, and nobody takes them."),
  no_acks: () => t("Its consumers acknowledge nothing."),
  slow_consumers: ({ consumers }) =>
    t("Messages arrive faster than {n:the consumer finishes|the {n} consumers finish} them.", { n: consumers }),
  slow_network: () => t("Its consumers do not read that fast from the network."),
  stopped_by_client: () => t("Its consumers have stopped the flow."),
};

// [the cause, what more there is to say], or null when it does not grow.
export function whyItGrows(queue) {
  if (!queue.growth_cause) return null;
  const into = steadyRate(queue.message_stats, "publish");
  const out = steadyRate(queue.message_stats, ...FINISHES);
  const rates = t("{in}/s arrive, {out}/s are finished.", { in: rate(into), out: rate(out) });
  const more = queue.growth_cause === "slow_consumers" ? consumersMissing(queue, into, out) : 0;
  const advice = more ? " " + t("{n} more {n:consumer|consumers} of this speed would keep up.", { n: more }) : "";
  return [CAUSES[queue.growth_cause](queue), rates + advice];
}

// One line for the list of the longest queues.
export function tellQueue(queue) {
  if (queue.messages === 0 && !incoming(queue)) return t("Empty");
  if (isStream(queue)) return t("A stream keeps its messages");
  if (queue.without_consumers_since) return t("No consumer since {time}", { time: time(queue.without_consumers_since) });
  if (queue.consumers === 0) return t("No consumer");
  if (queue.growth_cause) return CAUSES[queue.growth_cause](queue);
  if (growth(queue) < 0 && queue.seconds_to_drain > 0) return t("Drains, empty in {time}", { time: duration(queue.seconds_to_drain) });
  return t("Keeps up");
}

const OBSTACLES = {
  "prefetch used up": "Prefetch used up",
  "prefetch of the channel used up": "Prefetch of the channel used up",
  "no credit": "No credit",
  "slow network": "Slow network",
  "stopped by the client": "Stopped by the client",
  "connection blocked": "Connection blocked",
  "waiting for the active consumer": "Waits for the active consumer",
};
export const tellObstacle = (consumer) => (consumer.held_back_by ? t(OBSTACLES[consumer.held_back_by] || consumer.held_back_by) : null);

const HELD = {
  "prefetch used up": ["{tag} gets no more messages until it acknowledges some.", "All {n} of its prefetch are with it. Faster or more consumers help."],
  "prefetch of the channel used up": ["{tag} gets no more messages until this channel acknowledges some.", "The limit holds for all its consumers together."],
  "no credit": ["{tag} gets no more messages until its client gives it credit.", "Faster or more consumers help."],
  "slow network": ["{tag} does not read as fast as messages come.", "Look at the client and the network between."],
  "stopped by the client": ["The client has stopped the flow to {tag}.", "Messages come again when it lets them."],
  "connection blocked": ["An alarm stops the connection of {tag}, and its acknowledgements are not read.", "Use one connection to publish and one to consume."],
};

// [what holds a consumer back, what helps], or null.
export function whyHeldBack(consumer) {
  const texts = HELD[consumer.held_back_by];
  return texts ? texts.map((text) => t(text, { tag: consumer.consumer_tag, n: consumer.prefetch_count })) : null;
}
