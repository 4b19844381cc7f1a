// Staff who do what a matter's next step says, and nothing else. They go by its words, and take its ids and amounts from there.
// They use what they know of a customer only where the step asks them a question. A step that they cannot read fails the test.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import type { Order } from "kassa-client/exact";
import { isRefusedByStripe, type Matter } from "../../src/index.js";
import { markAsFailed, recordPayment, refund, refundInDashboard, ship, voidRefund, writeOff } from "../sales.js";
import { eventually, kassa, stripe } from "../setup.js";
import { type Customer, cents, euros, forMugs, takeMugBack } from "./customers.js";
import { count, workers } from "./faults.js";

export const DIFFERENCES = ["refund_unpaid", "refund_mismatch", "withdrawal_unrecorded"];

type Case = { matter: Matter; order: Order; customer: Customer };

/** Gets the pattern's groups, and returns what staff have done. */
type Action = (found: string[], at: Case) => Promise<string>;

const WRITE_OFF = "write-off";
const newId = (prefix: string) => `${prefix}-${randomUUID()}`;

/** How much more the order shows as refunded than the customer should get. */
const excessOf = ({ order, customer }: Case) => cents(order.refunded) - customer.creditFor(order);

async function dismiss({ id }: Matter): Promise<void> {
  for (const worker of workers) {
    await eventually(async () =>
      assert.ok([204, 404].includes((await worker.running.ask("POST", `/matters/${id}/dismiss`)).status)),
    );
  }
}

/** `value` is the step's end: "at their full value", or what to subtract. */
async function takeRefundedMugBack(value: string, { order, customer }: Case): Promise<void> {
  assert.match(value, /^at their full value$|\("0" if it covers them\)$/);
  customer.hasMugRefunded = false;
  await takeMugBack(order, newId("mug"), value === "at their full value" ? undefined : "0");
}

const STEPS: [RegExp, Action][] = [
  [
    /Otherwise refund (\S+) EUR of (\w+) in Stripe's dashboard.* Or pay it in another way, and enter that with "Record payment"/,
    async ([amount, payment], at) => {
      const writeOffs = at.matter.next_step.match(
        /If refund (.*) has written off money that has since come, void it/,
      )?.[1];
      const writtenOff = writeOffs?.match(RegExp(`${WRITE_OFF}[\\w-]+`))?.[0];
      if (writtenOff && excessOf(at) > 0) {
        const { outstanding } = await voidRefund(at.order, writtenOff);
        if (cents(outstanding) > 0) await writeOff(at.order, newId(WRITE_OFF), forMugs(cents(outstanding)));
        return "voided a write-off";
      }
      try {
        await refundInDashboard(payment!, cents(amount));
        return "repaid in the dashboard";
      } catch (error) {
        if (!isRefusedByStripe(error)) throw error;
        at.customer.transferred += cents(amount);
        await recordPayment(at.order, `-${amount}`, "other");
        return "repaid by transfer";
      }
    },
  ],
  [
    /If it was for units, cancel them or record their return, (.*)\.\n.*\n- If it was goodwill or is lost, press "Write off"/,
    async ([value], at) => {
      if (at.customer.hasMugRefunded) return takeRefundedMugBack(value!, at).then(() => "took a unit back");
      await writeOff(at.order, newId(WRITE_OFF), forMugs(cents(at.matter.amount!)));
      return "wrote off";
    },
  ],
  [
    /^Cancel the units that this money was for, (.*)\. Ship the others/,
    async ([value], at) => {
      if (at.customer.hasMugRefunded) await takeRefundedMugBack(value!, at);
      await ship(at.order);
      return "shipped";
    },
  ],
  [
    /check what is owed: .* Refund any rest once, without lines, at its rate of tax\. Then dismiss/,
    async (_, at) => {
      const rest = -excessOf(at);
      if (rest > 0)
        await refund(at.order, newId("rest"), at.customer.hasCancelled ? { amount: euros(rest) } : forMugs(rest));
      await dismiss(at.matter);
      return rest > 0 ? "refunded a rest" : "found nothing owed";
    },
  ],
  [
    /- If so, void refund "(.*)"\. If that was only a part, then refund the rest, without lines\.\n- If not, press "Refund failed"/,
    async ([id], at) => {
      const got = excessOf(at);
      if (got <= 0) return markAsFailed(at.order, id!).then(() => "marked a refund as failed");
      const rest = cents(at.order.refunds.find((it) => it.id === id)!.amount) - got;
      await voidRefund(at.order, id!);
      if (rest > 0) await refund(at.order, newId("rest"), forMugs(rest));
      return "voided an unpaid refund";
    },
  ],
  [
    /enter the opposite payment of (\S+) EUR through the provider, without a reference/,
    ([amount], { order }) => recordPayment(order, amount!, "provider").then(() => "corrected a payment"),
  ],
  [
    /If the settled refund still stands, and the average is wrong:\n- Void the refund.\n- Enter its amount .*\n- Refund that amount at the right rate/,
    async (_, { matter, order }) => {
      const { id, amount, reference, voided } = order.refunds.find((it) => it.id === matter.about)!;
      if (!voided) {
        await voidRefund(order, id);
        await recordPayment(order, `-${amount}`, "provider", reference!);
        await refund(order, newId(WRITE_OFF), forMugs(cents(amount)));
      }
      await dismiss(matter);
      return voided ? "found a settled refund voided" : "corrected a tax";
    },
  ],
  [
    /(?:For the rest|[Uu]nless the customer gets the goods for this payment), refund (pi_\w+) in Stripe's dashboard/,
    ([payment], { matter }) => refundInDashboard(payment!, cents(matter.amount!)).then(() => "refunded a stray charge"),
  ],
];

/** Whether the step says to wait. */
async function mustWait({ next_step, payment }: Matter, all: Matter[]): Promise<boolean> {
  if (/First end |end the refund_mismatch/.test(next_step) && all.some(({ kind }) => DIFFERENCES.includes(kind)))
    return true;
  if (!next_step.includes("Repay disputed money only if the dispute is won")) return false;
  const { data } = await stripe.disputes.list({ payment_intent: payment! });
  return data.some(({ status }) => status.endsWith("needs_response"));
}

/** Takes the step of the first of an order's matters that need not wait. Returns whether there was one. */
export async function takeNextStep(matters: Matter[], customer: Customer): Promise<boolean> {
  for (const matter of matters) {
    if (await mustWait(matter, matters)) continue;
    const step = STEPS.find(([pattern]) => pattern.test(matter.next_step));
    assert.ok(step, `staff cannot follow this ${matter.kind}: ${matter.problem} ${matter.next_step}`);
    const [pattern, act] = step;
    const order = await kassa.getOrderByRef(matter.order!.ref);
    count(
      `staff, at ${matter.kind}, ${await act(matter.next_step.match(pattern)!.slice(1), { matter, order, customer })}`,
    );
    return true;
  }
  return false;
}
