#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// timeout: 120
// The button for a backup: a refusal is shown at its field, a slow backup is stopped, and the next one is written.
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { check, main, picture } from "./lib.mjs";

check("a backup is started, stopped and finished", async ({ open }) => {
  const directory = mkdtempSync(`${tmpdir()}/tokkimq-backup-`);
  const page = await open();
  const start = async (path, rate) => {
    await page.getByLabel("Directory").fill(path);
    await page.getByLabel("Rate limit").fill(rate);
    await page.getByRole("button", { name: "Back up now" }).click();
  };
  page.mayLog = /400/; // the path that is refused
  await page.goto("/#/backup");
  await start("relative", "");
  await page.getByText(/must be the absolute path/).waitFor();
  await start(directory, "0.000001");
  await page.getByRole("button", { name: "Stop", exact: true }).click();
  await page.getByText(/No backup was made.*interrupted/).waitFor();
  await start(directory, "");
  await page.getByText("The backup is complete.").waitFor();
  await picture(page, "backup");
  assert.ok(readdirSync(directory).includes("manifest.1"));
  rmSync(directory, { recursive: true });
});

await main();
