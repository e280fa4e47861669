// SPDX-License-Identifier: Apache-2.0
// The page's few pictures.
import { h } from "preact";
import { t } from "../lib/text.js";

const icon = (path) => () => <svg viewBox="0 0 16 16" aria-hidden="true"><path d={path} /></svg>;

export const PauseIcon = icon("M5.5 3.5v9M10.5 3.5v9");
export const PlayIcon = icon("M5.5 3.5v9l6.5-4.5z");
export const MoonIcon = icon("M13.2 9.6A5.6 5.6 0 0 1 6.4 2.8a5.6 5.6 0 1 0 6.8 6.8Z");
export const ColumnsIcon = icon("M2.5 3.5h11v9h-11zM6.2 3.5v9M9.8 3.5v9");
export const CrossIcon = icon("m4.5 4.5 7 7M11.5 4.5l-7 7");
export const DoneIcon = icon("m3 8.5 3.4 3.4L13 4.8");
export const OpenIcon = icon("M13.5 8a5.5 5.5 0 1 1-11 0 5.5 5.5 0 0 1 11 0");
export const SearchIcon = icon("M11.2 7a4.2 4.2 0 1 1-8.4 0 4.2 4.2 0 0 1 8.4 0M10.2 10.2l3.3 3.3");

export const Rabbit = () => (
  <svg viewBox="0 0 24 24" aria-hidden="true">
    <rect x="6.1" y="1" width="4.4" height="13" rx="2.2" transform="rotate(-9 8.3 8)" />
    <rect x="13.5" y="1" width="4.4" height="13" rx="2.2" transform="rotate(9 15.7 8)" />
    <path d="M12 10.2c4.6 0 7.6 2.9 7.6 6.4S16.6 22.6 12 22.6s-7.6-2.5-7.6-6 3-6.4 7.6-6.4Z" />
  </svg>
);

// Beside what got worse. "need": a person must act, or something is lost for good. "watch": nothing is lost yet.
export const Mark = ({ kind }) =>
  kind === "need" ? (
    <svg class="mark need" viewBox="0 0 16 16" role="img" aria-label={t("Action needed")}>
      <circle cx="8" cy="8" r="8" /><path d="M8 4.2v4.4M8 11.6v.1" />
    </svg>
  ) : (
    <svg class="mark watch" viewBox="0 0 16 16" role="img" aria-label={t("Warning")}>
      <path d="M8 2 14.6 13.6H1.4ZM8 6.6v3.2M8 11.8v.1" />
    </svg>
  );
