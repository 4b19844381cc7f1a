// The HTML of the page for staff. The tag `html` escapes each value.

import { createHash } from "node:crypto";
import { html, raw } from "hono/html";
import type { ListedMatter } from "../job/state.js";
import type { MatterKind } from "../settle/matters.js";
import { escapeInvisible } from "../text.js";

const MATTERS_PER_PAGE = 50;

const TITLES: Record<MatterKind, string> = {
  shop_owes: "You owe the customer money",
  customer_owes: "The order shows that the customer owes money",
  debt_unknown: "Check whether the customer is owed money",
  refund_unpaid: "A refund has not reached the card",
  refund_owed: "The customer may still be owed a refund",
  refund_pending: "A refund waits at Stripe",
  refund_mismatch: "kassa and Stripe disagree about a refund",
  withdrawal_unrecorded: "Money has left Stripe, and the order does not show it",
  dispute_partly_won: "A dispute was partly won",
  units_owed: "The customer may be owed money for goods",
  parcel_open: "Money has gone back, and the parcel is still to pack",
  tax_unknown: "The tax of a refund needs a check",
  card_not_charged: "The card was not charged",
  charge_mismatch: "A payment does not fit its order",
  payment_unknown: "The order's payment is not found",
  stuck: "The worker cannot finish this payment",
};

const HAS_NOT_PAID = "This payment has not paid the order.";
const MAY_HAVE_PAID = "It is uncertain whether this payment has paid the order. Look the order up in the office.";

const STYLE = `
:root { color-scheme: light dark; font: 16px/1.45 system-ui, sans-serif; }
body { max-width: 46rem; margin: 0 auto; padding: 1rem; overflow-wrap: anywhere; }
header, nav { display: flex; justify-content: space-between; align-items: center; gap: 1rem; }
h1 { font-size: 1.5rem; }
h2 { font-size: 1.15rem; margin: 0; }
article { border: 1px solid #8888; border-radius: 0.5rem; margin: 1rem 0; padding: 1rem; }
dl { display: grid; grid-template-columns: max-content 1fr; gap: 0 1rem; font-size: 0.9rem; }
dd { margin: 0; }
.figures { display: flex; flex-wrap: wrap; align-items: start; gap: 1rem 2rem; margin: 1rem 0; }
.figures > * { flex: 1 1 15rem; margin: 0; border-collapse: collapse; }
caption { font-weight: bold; text-align: left; }
th { font-weight: inherit; text-align: left; }
td { text-align: right; white-space: nowrap; font-variant-numeric: tabular-nums; }
tfoot { border-top: 1px solid; font-weight: bold; }
.step, .notice { padding: 0.5rem 0.75rem; border-left: 4px solid #37c; background: #37c2; }
.step p, .step ul { margin: 0.25rem 0; }
.notice { border-color: #c80; background: #c802; }
button, input { font: inherit; min-height: 2.75rem; padding: 0 1rem; box-sizing: border-box; max-width: 100%; }
button { white-space: nowrap; }
`;
export const STYLE_HASH = `sha256-${createHash("sha256").update(STYLE).digest("base64")}`;

type Html = ReturnType<typeof html>;

const layout = (body: Html) => html`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Payments that need a person</title>
<style>${raw(STYLE)}</style>
<body>${body}</body>
</html>`;

const noticeOf = (text?: string | false) => text && html`<p class="notice" role="status">${text}</p>`;

export const signInPage = (notice?: string): Html =>
  layout(html`<h1>Payments that need a person</h1>
    ${noticeOf(notice)}
    <form method="post">
      <p><label for="secret">Secret</label><br>
        <input id="secret" name="secret" type="password" autocomplete="current-password" required autofocus></p>
      <button>Sign in</button>
    </form>
    <p>Whoever runs the shop's servers has it, as KASSA_STRIPE_SECRET.</p>`);

interface List {
  matters: ListedMatter[];
  health: { failing: string[]; backlog: number };
  /** Counts from 1. */
  page: number;
  token: string;
  notice?: string;
}

export function listPage({ matters, health, page: wanted, token, notice }: List): Html {
  const pages = Math.max(1, Math.ceil(matters.length / MATTERS_PER_PAGE));
  const page = Math.min(wanted, pages);
  const shown = matters.slice((page - 1) * MATTERS_PER_PAGE, page * MATTERS_PER_PAGE);
  const button = (name: string, value: string, label: string) =>
    html`<form method="post"><input type="hidden" name="token" value="${token}"><button name="${name}" value="${value}">${label}</button></form>`;
  const link = (to: number, label: string) =>
    to >= 1 && to <= pages ? html`<a href="?page=${to}">${label}</a>` : html`<span></span>`;
  const count = matters.length === 1 ? "1 matter" : `${matters.length} matters, oldest first`;
  const summary = `${count}. Take each step in the office, on the order's page, unless the step names Stripe or another place. Most matters leave the list by themselves once they are put right. Dismiss only hides a matter, moves no money, and cannot be undone.`;
  return layout(html`<header><h1>Payments that need a person</h1>${button("sign-out", "", "Sign out")}</header>
    ${noticeOf(notice)}
    ${noticeOf(health.failing.length > 0 && `This list may be out of date: the worker cannot ${health.failing.join(", or ")}. Tell whoever runs it.`)}
    ${noticeOf(health.backlog > 0 && `This list may still grow. Orders and payments left to check: ${health.backlog}.`)}
    <p>${matters.length === 0 ? "The list is empty." : summary}</p>
    ${shown.map((matter) => html`<article>${describe(matter)}${button("dismiss", matter.id, "Dismiss")}</article>`)}
    ${pages > 1 && html`<nav>${link(page - 1, "Older")} Page ${page} of ${pages} ${link(page + 1, "Newer")}</nav>`}`);
}

function describe(matter: ListedMatter): Html {
  const { kind, order, payment, amount, currency, problem, next_step, since } = matter;
  const facts = {
    Amount: amount && moneyOf(amount, currency),
    Order: order?.id,
    Customer: order?.customer,
    Ref: order?.ref,
    Payment: payment,
    Listed: `${since.slice(0, 16).replace("T", " ")} UTC, as ${kind}`,
  };
  return html`<h2>${TITLES[kind] ?? kind}</h2>
    <p>${escapeInvisible(problem)}</p>
    <div class="step">${stepOf(next_step)}</div>
    <dl>${Object.entries(facts).map(([name, text]) => text && html`<dt>${name}</dt><dd><bdi>${escapeInvisible(text)}</bdi></dd>`)}</dl>
    ${figuresOf(matter)}`;
}

/** Each line is a paragraph, and the lines that begin with "- " are a list below it. */
function stepOf(step: string): Html[] {
  return step.split(/\n(?!- )/).map((block, n) => {
    const [paragraph, ...actions] = block.split("\n- ").map(escapeInvisible);
    const list = actions.length > 0 && html`<ul>${actions.map((action) => html`<li>${action}</li>`)}</ul>`;
    return html`<p>${n === 0 && html`<strong>Next step:</strong> `}${paragraph}</p>${list}`;
  });
}

/** A row of a sum: its label, its sign and its amount. */
type Term = [label: string, sign: 1 | -1, amount: string];

/** The term that subtracts an amount which may be negative. */
const signed = (amount: string, positive: string, negative: string): Term =>
  amount.startsWith("-") ? [negative, 1, amount.slice(1)] : [positive, -1, amount];

function figuresOf({ figures, currency, has_paid_order }: ListedMatter): Html {
  if (!figures)
    return html`<p>The worker has no figures for this matter. Look them up in the office and at Stripe.</p>`;
  const { stripe, kassa } = figures;
  const atStripe: Term[] | null = stripe && [
    ["Charged", 1, stripe.charged],
    ["Refunded", -1, stripe.refunded],
    ["Withdrawn by disputes", -1, stripe.withdrawn],
  ];
  const inKassa: Term[] | null = kassa && [
    ["Total", 1, kassa.total],
    ["Refunded", -1, kassa.refunded],
  ];
  if (kassa?.wallet) {
    inKassa?.push(
      ["Paid from the wallet", -1, kassa.wallet.paid],
      ["Refunded to the wallet", 1, kassa.wallet.refunded],
    );
  }
  if (kassa?.outstanding) inKassa?.push(signed(kassa.outstanding, "Owed by the customer", "Owed to the customer"));
  if (kassa?.paid_otherwise)
    inKassa?.push(signed(kassa.paid_otherwise, "Received in other ways", "Paid out in other ways"));
  // The order's sum would look like this payment's counterpart.
  const verdict = has_paid_order ? undefined : has_paid_order === false ? HAS_NOT_PAID : MAY_HAVE_PAID;
  return html`<div class="figures">${tableOf("At Stripe", atStripe, "Kept from the card", currency)}
    ${verdict ? html`<p><strong>In kassa</strong><br>${verdict}</p>` : tableOf("In kassa", inKassa, "The card's part", currency)}</div>`;
}

function tableOf(caption: string, terms: Term[] | null, result: string, currency: string | null): Html {
  if (!terms) return html`<p><strong>${caption}</strong><br>No figures.</p>`;
  const decimals = Math.max(...terms.map(([, , amount]) => decimalsOf(amount)));
  const units = terms.reduce((sum, [, sign, amount]) => sum + sign * Math.round(Number(amount) * 10 ** decimals), 0);
  const row = (label: string, amount: string) =>
    html`<tr><th scope="row">${label}</th><td>${moneyOf(amount, currency)}</td></tr>`;
  return html`<table><caption>${caption}</caption>
    <tbody>${terms.map(([label, sign, amount], n) => row(n === 0 ? label : `${sign < 0 ? "−" : "+"} ${label}`, amount))}</tbody>
    <tfoot>${row(`= ${result}`, (units / 10 ** decimals).toFixed(decimals))}</tfoot></table>`;
}

const decimalsOf = (amount: string) => amount.split(".")[1]?.length ?? 0;

/** Pads to the currency's usual decimals, and never rounds. */
function moneyOf(amount: string, currency: string | null): string {
  if (!currency?.match(/^[A-Z]{3}$/)) return amount;
  const usual = new Intl.NumberFormat("en", { style: "currency", currency }).resolvedOptions().minimumFractionDigits;
  return `${Number(amount).toFixed(Math.max(usual ?? 0, decimalsOf(amount)))} ${currency}`;
}
