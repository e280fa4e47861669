// SPDX-License-Identifier: Apache-2.0
// Texts in the reader's language. The English text is the key; ko.js has its Korean form.

let translated = {};
export let language = "en";

function wish() {
  const named = localStorage.getItem("language");
  return named || (navigator.language.startsWith("ko") ? "ko" : "en");
}

// Before the first text is drawn.
export async function loadLanguage() {
  language = wish();
  translated = language === "ko" ? (await import("./ko.js")).default : {};
  document.documentElement.lang = language;
}

export async function switchLanguage() {
  localStorage.setItem("language", language === "ko" ? "en" : "ko");
  await loadLanguage();
}

// t("{n} {n:message|messages}", { n: 2 }): numbers get their commas, and of two texts the first is for 1.
// A value may be markup, so that a sentence with a link stays whole. Then the result is a list of children.
export function t(text, values = {}) {
  const parts = (translated[text] || text)
    .replace(/\{(\w+):((?:[^{}|]|\{\w+\})*)\|((?:[^{}|]|\{\w+\})*)\}/g, (all, name, one, many) => (values[name] === 1 ? one : many))
    .split(/\{(\w+)\}/)
    .map((part, i) => (i % 2 ? values[part] : part))
    .map((part) => (typeof part === "number" ? number(part) : part));
  return parts.some((part) => part?.nodeName) ? parts : parts.join("");
}

export const number = (value) => Math.round(value).toLocaleString("en-US");
