// SPDX-License-Identifier: Apache-2.0
// A fault in one component shows in its place, and the rest of the page goes on working. Preact 8 has no error boundaries:
// one exception while it draws would leave every later view blank.
import { h, options } from "preact";
import { t } from "./text.js";

const HOOKS = ["componentWillReceiveProps", "componentDidMount", "componentDidUpdate", "componentWillUnmount"];

function Fault({ error }) {
  return <p class="fault" role="alert">{t("This part of the page failed: {why}", { why: String(error?.message ?? error) })}</p>;
}

// The next drawing tries again, with new data.
const guardDrawing = (draw) => function drawOrTell(...args) {
  try {
    if (this.fault) throw this.fault;
    return draw.apply(this, args);
  } catch (error) {
    console.error(error);
    return <Fault error={error} />;
  }
};

// A component that failed here is in an unknown state, so it stays off until its view is opened again.
const guardHook = (hook) => function runOrTell(...args) {
  try {
    hook.apply(this, args);
  } catch (error) {
    if (this.fault) return;
    this.fault = error;
    this.setState({});
  }
};

function guard(type) {
  const { prototype } = type;
  if (!prototype?.render) return guardDrawing(type);
  prototype.render = guardDrawing(prototype.render);
  for (const name of HOOKS) if (prototype[name]) prototype[name] = guardHook(prototype[name]);
  return type;
}

export function containFaults() {
  const guarded = new WeakMap();
  options.vnode = (vnode) => {
    const type = vnode.nodeName;
    if (typeof type !== "function") return;
    if (!guarded.has(type)) guarded.set(type, guard(type));
    vnode.nodeName = guarded.get(type);
  };
}
