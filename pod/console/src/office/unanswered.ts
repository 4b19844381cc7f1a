// The unanswered writes of the other tabs. Sign out ends those too, so it has to know of them.

import { BASE } from "./addresses";
import type { Write } from "./writes";

type Message = { kind: "ask" } | { kind: "begun"; write: Write } | { kind: "ended"; id: string };

const otherTabs = new BroadcastChannel(`writes to ${BASE}`);

export const tellOtherTabs = (message: Message) => otherTabs.postMessage(message);

/** By their ids. The write of a tab that was closed stays here, since it stays unanswered. */
export const writesOfOtherTabs = new Map<string, Write>();

/** Joins the other tabs. `own` gives this tab's unanswered write. */
export function shareWrites(own: () => Write | null) {
  const tellOwn = (write = own()) => write && tellOtherTabs({ kind: "begun", write });
  otherTabs.onmessage = ({ data: message }: MessageEvent<Message>) => {
    if (message.kind === "ask") tellOwn();
    if (message.kind === "begun") writesOfOtherTabs.set(message.write.id, message.write);
    if (message.kind === "ended") writesOfOtherTabs.delete(message.id);
  };
  tellOtherTabs({ kind: "ask" });
}
