// The steps that the console's tests share.

import assert from "node:assert/strict";
import { press, shows } from "./shop.js";

export const PORT = Number(process.env.PORT ?? 9300);

export async function send(method, path, body) {
  const answer = await fetch(`http://127.0.0.1:${PORT}/v1/${path}`, { method, body: JSON.stringify(body) });
  assert.equal(answer.status, 200, path);
  return answer.json();
}

/** Returns the text that the lookup has put on the page. */
export async function lookUp(page, kind, id, customer = "") {
  await page.getByLabel("Kind").selectOption(kind);
  if (kind === "order") await page.getByLabel("Customer", { exact: true }).fill(customer);
  await page.getByLabel("Id", { exact: true }).fill(id);
  await page.locator("#found").evaluate((found) => found.replaceChildren());
  await press(page, "Look up");
  await page.locator("#found h3").first().waitFor();
  return page.locator("#found").innerText();
}

export async function showStatement(page, type, id) {
  await page.getByLabel("Account type").selectOption(type);
  await page.getByLabel("Account id").fill(id);
  await press(page, "Show");
  await shows(page, "#statement-note", id);
}

/** The rows of the statement without their times, with " | " between two cells. */
export const statementRows = (page) =>
  page.locator("#statement-rows tr").evaluateAll((all) =>
    all.map((row) =>
      [...row.cells]
        .slice(1)
        .map((cell) => cell.textContent)
        .join(" | "),
    ),
  );

export async function askForPods(page, pods) {
  await page.getByLabel("Number of pods").fill(String(pods));
  await press(page, "Change");
}
