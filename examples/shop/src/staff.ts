/** Reports what only a person can put right. The same alert may come several times. A real shop would open a ticket. */
export function alertStaff(payment: string, problem: string): void {
  console.error(`ALERT about payment ${payment}: ${problem}`);
}
