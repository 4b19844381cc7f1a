// All short histories of one order. Beside the order as kassa shows it, each has the shop's own record of what it has agreed to
// give back. That record knows what each refund was for, and shares no code with the office.

const [BOOK, LAMP] = [0, 1];
const [BOOK_PRICE, LAMP_PRICE, POSTAGE, FEE] = [20, 30, 10, 5];
const TOTAL = 2 * BOOK_PRICE + LAMP_PRICE + POSTAGE;

const line = (quantity, price, more) => ({
  quantity,
  unit_price: String(price),
  total: String(quantity * price),
  tax: "0",
  stock: true,
  shipped: 0,
  cancelled: 0,
  refunded: 0,
  ...more,
});

/** Two books are shipped, and a lamp is still to pack. */
export const START = {
  steps: [],
  order: {
    state: "paid",
    fulfilment: "partial",
    currency: "EUR",
    total: String(TOTAL),
    external_amount: String(TOTAL),
    discount: "0",
    refunded: "0",
    lines: [line(2, BOOK_PRICE, { shipped: 2 }), line(1, LAMP_PRICE), line(1, POSTAGE, { stock: false })],
    refunds: [],
  },
  /** The ids of the refunds that took a book back without restocking. After a void, nothing tells that it came back. */
  returnsWithoutRestock: [],
  /** The last step: its kind, the index of the refund that it voids, and the history before it. */
  last: null,
  record: {
    /** What the shop has agreed to give back, and what the customer has got. */
    agreed: 0,
    paid: 0,
    /** The value of the units that the shop has got back, or has never sent. */
    unitsBack: 0,
    /** How many chargebacks and voids there have been. */
    corrections: 0,
  },
};

const moneyLeft = ({ record }) => TOTAL - record.paid;

const unpaid = ({ record }) => Math.max(Math.min(record.agreed, TOTAL) - record.paid, 0);

/** The value of the units that the order shows to be back, and the money that has gone back. */
export function recordedSums({ order, record, returnsWithoutRestock }) {
  const booksInDoubt = order.refunds.filter(({ id, voided }) => voided && returnsWithoutRestock.includes(id)).length;
  return { units: record.unitsBack - booksInDoubt * BOOK_PRICE, money: record.paid };
}

export const hasUnit = ({ order }, index) => order.lines[index].refunded < order.lines[index].quantity;

export const book = (restock) => [{ line: BOOK, quantity: 1, restock }];
const lamp = [{ line: LAMP, quantity: 1, restock: false }];

/** The history after `step`, which adds `sums` to the record. */
function next(history, step, order, sums) {
  const record = { ...history.record };
  for (const [name, added] of Object.entries(sums)) record[name] += added;
  const steps = [...history.steps, step];
  return { ...history, steps, order: { ...order, refunded: String(record.paid) }, record };
}

/** The history after a refund, or `null` if kassa would refuse it. */
function refund(history, step, { amount, lines = [], settled = false }, sums = {}) {
  const [{ order }, id] = [history, String(history.steps.length)];
  if (amount > moneyLeft(history) || (!amount && !lines.length)) return null;
  if (!lines.every((units) => hasUnit(history, units.line))) return null;
  const unshipped = lines === lamp;
  const added = {
    id,
    amount: String(amount),
    external_amount: String(settled ? 0 : amount),
    settled_amount: String(settled ? amount : 0),
    wallet_amount: "0",
    lines,
    unshipped,
    reference: null,
    voided: null,
  };
  const orderLines = order.lines.map((it, index) =>
    lines[0]?.line === index ? { ...it, refunded: it.refunded + 1, cancelled: Number(unshipped) } : it,
  );
  const refunded = { ...order, lines: orderLines, refunds: [...order.refunds, added] };
  const after = next(history, step, refunded, { ...sums, paid: amount, corrections: Number(settled) });
  if (!settled && !unshipped && lines[0]?.restock === false)
    after.returnsWithoutRestock = [...history.returnsWithoutRestock, id];
  return { ...after, last: { kind: settled ? "chargeback" : "refund", before: history } };
}

/** The shop refunds units, and deducts any money that the customer has taken without its consent. */
function takeBack(history, step, lines, value, fee = 0) {
  const taken = Math.max(history.record.paid - history.record.agreed, 0);
  const amount = Math.min(Math.max(value - fee - taken, 0), moneyLeft(history));
  return refund(history, step, { amount, lines }, { agreed: value - fee, unitsBack: value });
}

const goodwill = (history, step, amount, settled) => refund(history, step, { amount, settled }, { agreed: amount });

const repay = (history, amount) => refund(history, `repay ${amount}`, { amount });

function voidRefund(history, index) {
  const { id, amount } = history.order.refunds[index];
  if (amount === "0") return null;
  const voided = { amount: "0", external_amount: "0", settled_amount: "0", voided: { amount } };
  const refunds = history.order.refunds.map((it) => (it.id === id ? { ...it, ...voided } : it));
  const sums = { paid: -Number(amount), corrections: 1 };
  const after = next(history, `void refund ${index}`, { ...history.order, refunds }, sums);
  return { ...after, last: { kind: "void", index, before: history } };
}

/** Each history that is one step longer. */
function successors(history) {
  const settle = (step, amount, lines, sums) => refund(history, step, { amount, lines, settled: true }, sums);
  const [bookBack, lampBack] = [BOOK_PRICE, LAMP_PRICE].map((value) => ({ agreed: value, unitsBack: value }));
  const owed = unpaid(history);
  return [
    takeBack(history, "return", book(true), BOOK_PRICE),
    takeBack(history, "return without restock", book(false), BOOK_PRICE),
    takeBack(history, "return with a kept fee", book(true), BOOK_PRICE, FEE),
    takeBack(history, "cancellation", lamp, LAMP_PRICE),
    goodwill(history, "small goodwill", 7, false),
    goodwill(history, "goodwill of a book's price", BOOK_PRICE, false),
    goodwill(history, "dashboard refund without lines", BOOK_PRICE, true),
    settle("dashboard refund of a returned book", BOOK_PRICE, book(true), bookBack),
    settle("dashboard refund of a lost book", BOOK_PRICE, book(false), { agreed: BOOK_PRICE }),
    settle("chargeback of a book's price", BOOK_PRICE),
    settle("chargeback of the rest", moneyLeft(history)),
    settle("chargeback that names a kept book", BOOK_PRICE, book(false)),
    settle("chargeback that cancels the lamp", LAMP_PRICE, lamp, lampBack),
    repay(history, owed),
    repay(history, Math.floor(owed * 0.4)),
    owed > 0 && refund(history, "return that also repays", { amount: BOOK_PRICE + owed, lines: book(true) }, bookBack),
    ...history.order.refunds.map((_, index) => voidRefund(history, index)),
  ].filter(Boolean);
}

/** `history`, and all that go on from it for up to `steps` more steps. */
export function* historiesFrom(history, steps) {
  yield history;
  if (!steps) return;
  for (const longer of successors(history)) yield* historiesFrom(longer, steps - 1);
}
