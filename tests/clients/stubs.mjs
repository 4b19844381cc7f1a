// Scenarios in which a shop's test answers in kassa's place, with a stub or a recording.

import assert from "node:assert/strict";
import { answer, echoKey, loseAnswer, pass, problem } from "./proxy.mjs";
import { purchase } from "./scenarios.mjs";

const ONCE = { retryMs: 0 };
const TRUSTING = { retryMs: 0, trustAnswers: true };
const RECORDED_KEY = { "Idempotency-Key": "recorded", "Kassa-Request-Id": "other" };

const json = (body, headers) => answer(200, JSON.stringify(body), headers);
const lookUp = (kassa) => kassa.get_item("mug");
const readWallet = (kassa) => kassa.get_customer("c");
const readOrder = (kassa) => kassa.get_order("c", "1");
const buy = (kassa) => kassa.place_order("c", "1", purchase("mug"));
const capture = (kassa) => kassa.capture_order_by_ref("r");

export const STUBS = {
  async "a stub may have only the fields that the shop reads"({ through }) {
    for (const [call, body] of [
      [lookUp, { available: 3 }],
      [lookUp, { name: null, version: 2, prices: { EUR: "7.25" }, for_sale: true }],
      [readWallet, { balance: "0.5" }],
      [buy, { state: "paid" }],
      [buy, { customer: "c", total: "7", fulfilment: null, lines: [] }],
      [capture, { id: "1", state: "paid" }],
    ]) {
      const { kassa } = await through([json(body)], ONCE);
      const result = await call(kassa);
      for (const [name, value] of Object.entries(body)) assert.deepEqual(result[name], value);
    }
    const { kassa } = await through([json({ paid_at: "2026-03-01T09:31:07.500Z" })], ONCE);
    assert.equal(Date.parse((await readOrder(kassa)).paid_at), Date.UTC(2026, 2, 1, 9, 31, 7, 500));
  },

  async "what could not be a part of the answer is foreign, and the error names the field"({ through }) {
    for (const [call, body, message] of [
      [lookUp, {}, /"sku" is missing/],
      [lookUp, { name: "gateway", version: 2 }, /"sku" is missing, and no field is peculiar to Item/],
      [lookUp, { available: 3, message: "cached" }, /"message" is no field of Item/],
      [lookUp, { constructor: 1 }, /"constructor" is no field of Item/],
      [lookUp, { state: "paid" }, /"state" is no field of Item/],
      [lookUp, { available: false }, /"available" has a value/],
      [lookUp, { available: null }, /"available" has a value/],
      [lookUp, { sku: "tea", available: 3 }, /"sku" is not that of the request/],
      [readWallet, { balance: "round-robin" }, /"balance" has a value/],
      [readOrder, { state: "maintenance" }, /"state" has a value/],
      [readOrder, { total: 0 }, /"total" has a value/],
      [readOrder, { created_at: "today" }, /"created_at" has a value/],
      [readOrder, { lines: ["down"] }, /"lines" has a value/],
      [readOrder, { id: "2", state: "paid" }, /"id" is not that of the request/],
      [readOrder, { customer: "other", state: "paid" }, /"customer" is not that of the request/],
      [(kassa) => kassa.list_items(), { data: [] }, /"has_more" is missing/],
    ]) {
      const { kassa } = await through([json(body)], ONCE);
      await assert.rejects(call(kassa), { name: "Unavailable", message });
    }
  },

  async "an answer needs its id if it has a key, or if any address has echoed a key"({ id, connect, through }) {
    const stub = { available: 3 };
    const missing = { name: "Unavailable", message: /"sku" is missing$/ };
    await assert.rejects(lookUp((await through([echoKey(JSON.stringify(stub))], ONCE)).kassa), missing);

    const proxies = await Promise.all([through([pass, problem(503, "unavailable")]), through([json(stub)])]);
    const kassa = connect({ url: proxies.map(({ url }) => url), ...ONCE });
    await kassa.put_customer(id);
    await assert.rejects(lookUp(kassa), { status: 503 });
    await assert.rejects(lookUp(kassa), missing);
  },

  async "a trusting client takes any answer, and sends no key with a read"({ through }) {
    const soldOut = { type: "urn:kassa:problem:out_of_stock", code: "out_of_stock", item_id: "other", detail: "" };
    const answers = [json({ id: "saved", more: 1 }, RECORDED_KEY), json({}), answer(409, JSON.stringify(soldOut))];
    const { kassa, requests } = await through(answers, TRUSTING);
    assert.equal((await buy(kassa)).id, "saved");
    await lookUp(kassa);
    await assert.rejects(buy(kassa), { name: "Refused", code: "out_of_stock" });
    assert.deepEqual(
      requests.map(({ key }) => Boolean(key)),
      [true, false, true],
    );
  },

  async "a trusting client believes a bare 409, and a refusal of the address after a lost answer"({ through }) {
    const { kassa } = await through([answer(409, "{}"), loseAnswer, problem(404, "no_such_path")], {
      trustAnswers: true,
    });
    await assert.rejects(buy(kassa), { name: "Unavailable", status: 409 });
    await assert.rejects(buy(kassa), { name: "Refused", code: "no_such_path" });
  },

  async "concurrent calls of a trusting client get the answers of a stub that knows no lists"({ through }) {
    const { kassa } = await through(Array(3).fill(json({ sku: "saved" })), TRUSTING);
    const items = await Promise.all([kassa.get_item("a"), kassa.get_item("b")]);
    assert.deepEqual([items[0].sku, items[1].sku], ["saved", "saved"]);
  },
};
