// Stands in for the library of a card provider. No money moves.

/** The labels of each payment's refunds. */
const refunds = new Map<string, string[]>();
const cancelled = new Set<string>();

export const refundLabels = (payment: string): string[] => refunds.get(payment) ?? [];

/** A real provider pays once for each idempotency key, but may forget a key after a day. It keeps the label for good. */
export function refund(payment: string, amount: string, { idempotencyKey, label }: { idempotencyKey: string; label: string }): void {
  refunds.set(payment, [...refundLabels(payment), label]);
  console.log(`The provider refunds ${JSON.stringify({ payment, amount, idempotencyKey })}`);
}

/** Closes the payment page of an order, so that no card can be charged there any more. */
export function cancel(ref: string): void {
  cancelled.add(ref);
}

export const isCancelled = (ref: string): boolean => cancelled.has(ref);
