// Adding money to a customer's wallet, or taking some out.

import type { Customer } from "kassa-client";
import { path } from "kassa-client/transport";
import { type Currency, decimal, exact, money, parseAmount } from "../../shared/amounts";
import { balancesOf } from "../../shared/wording";
import { isolate } from "../../text";
import { amountInput, currencyChoice, field, noteInput, readEntry, select } from "../fields";
import { doubtfulCurrency, scannedAmount } from "../warnings";
import { WrongEntry } from "../wrong-entry";
import { customerCurrencies, shopCurrencies, soleCurrency } from "./currencies";
import type { Draft } from "./dialog";

/** A wallet pays only in an order's currency. So money is added in the currency of the customer's paid orders, or else of the shop's. */
export async function adjustWallet(customer: Customer): Promise<Draft> {
  const balances = balancesOf(customer);
  const [paid, sold] = await Promise.all([customerCurrencies(customer.id), shopCurrencies()]);
  const funded = [...balances.keys()].filter((currency) => balances.get(currency) !== "0");
  const toAdd = soleCurrency(paid?.length === 0 ? sold : paid);
  const toTake = currencyToTake(funded, toAdd);
  const direction = select([["add", "Add money"], ["take", "Take money out"]]);
  const choice = currencyChoice([...(paid ?? []), ...funded, ...(sold ?? [])], toAdd);
  const typed = amountInput(true);
  const reason = noteInput(true);
  direction.oninput = () => choice.suggest(direction.value === "add" ? toAdd : toTake);
  return {
    title: `Adjust the wallet of ${isolate(customer.id)}`,
    fields: [
      field("Change", direction),
      ...choice.fields,
      field("Amount", typed),
      field("Reason (no personal data)", reason),
    ],
    plan(id) {
      const [currency, adds] = [choice.read(), direction.value === "add"];
      const [amount, before] = [readEntry(typed, (text) => parseAmount(text, currency)), exact(balances.get(currency) ?? "0")];
      const [delta, shown] = [adds ? amount : -amount, money(amount, currency)];
      if (!amount) throw new WrongEntry(typed.name, "Enter an amount above zero.");
      if (before + delta < 0n) throw new WrongEntry(typed.name, `The wallet has only ${money(before, currency)}.`);
      return {
        method: "PUT",
        path: path`customers/${customer.id}/adjustments/${id}`,
        body: { delta: decimal(delta), currency: currency ?? undefined, reason: reason.value },
        question: adds ? `Add ${shown} to the wallet?` : `Take ${shown} out of the wallet?`,
        warnings: adds ? [scannedAmount(typed.value), !paid?.includes(currency) && doubtfulCurrency(currency, sold)] : [],
        balance: decimal(before + delta),
        effects: [`The balance of ${isolate(customer.id)} goes from ${money(before, currency)} to ${money(before + delta, currency)}.`],
        done: adds ? `Added ${shown} to the wallet.` : `Took ${shown} out of the wallet.`,
      };
    },
  };
}

/** A currency in which the wallet has money, if there is one. The customer's `usual` currency comes first. */
function currencyToTake(funded: Currency[], usual: Currency | undefined): Currency | undefined {
  const isUsualFunded = usual !== undefined && funded.includes(usual);
  return isUsualFunded || !funded.length ? usual : funded[0];
}
