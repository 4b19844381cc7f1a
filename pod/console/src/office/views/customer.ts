// One customer: the wallet's balances, the orders and the statement.

import type { Customer, Entry } from "kassa-client";
import { make } from "../../dom";
import { money } from "../../shared/amounts";
import { balancesOf, present } from "../../shared/wording";
import { isolate } from "../../text";
import { walletChanges } from "../actions/changes";
import { actionButtons } from "../actions/dialog";
import { adjustWallet } from "../actions/wallet";
import { kassa } from "../api";
import { shopLink } from "../settings";
import { card, type Fact, facts, growingTable, heading, readPage, toolbar } from "../widgets";
import { ordersOf, wasPlaced } from "./order-list";
import { signed, statement } from "./statement";

/** The entry of a new customer, or of an id that was released but never placed, has zeros in a currency that the shop may not use. */
const hasMoney = ({ currency, amount, delta, balance }: Entry) => !!currency || [amount, delta, balance].some((figure) => figure && figure !== "0");

export async function customerView(id: string) {
  const list = ordersOf(id);
  const read = () => kassa().getCustomer(id);
  const [customer, orders] = await Promise.all([read(), readPage(list)]);
  const adjust = (now: Customer) => adjustWallet(now, orders.data.filter(wasPlaced).map((order) => order.currency));
  const balances = [...balancesOf(customer)].map(([currency, balance]): Fact => [currency ? `Wallet in ${currency}` : "Wallet", money(balance, currency)]);
  const entries = statement((paging) => kassa().listCustomerEntries(id, paging), [
    ["Amount", (entry) => (entry.amount && !entry.shipment && hasMoney(entry) ? money(entry.currency_amount ?? entry.amount, entry.currency) : ""), "number"],
    ["Wallet change", (entry) => signed(entry.currency_delta ?? entry.delta, (size) => money(size, entry.currency)), "number"],
    ["Wallet balance", (entry) => (hasMoney(entry) ? money(entry.currency_balance ?? entry.balance ?? "0", entry.currency) : ""), "number"],
  ]);
  const title = `Customer ${isolate(id)}`;
  const buttons = actionButtons({ title, seen: customer, read, changes: walletChanges, actions: () => [["Adjust wallet", adjust, "shop"]] });
  return [
    heading(title, ...present(shopLink("customer", id)), toolbar(...buttons)),
    make("div", "card", facts("figures", balances)),
    card("Orders", [growingTable(list, orders)]),
    card("Statement", [entries]),
  ];
}
