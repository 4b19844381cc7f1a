// Keeps the token in each tab's session storage. Open tabs hand the token to a new tab, so no copy outlives the last tab.

import { BASE } from "./addresses";

const KEY = `token for ${BASE}`;

type Message = { kind: "ask" } | { kind: "offer"; token: string } | { kind: "sign out" };

const otherTabs = new BroadcastChannel(KEY);
const tell = (message: Message) => otherTabs.postMessage(message);

export const currentToken = () => sessionStorage.getItem(KEY) ?? undefined;

export const forgetToken = () => sessionStorage.removeItem(KEY);

export function signInAllTabs(token: string) {
  sessionStorage.setItem(KEY, token);
  tell({ kind: "offer", token });
}

export function signOutAllTabs() {
  forgetToken();
  tell({ kind: "sign out" });
}

/** Joins the other tabs. Calls `onChange` when one of them has signed this tab in or out. */
export function shareToken(onChange: () => void) {
  otherTabs.onmessage = ({ data: message }: MessageEvent<Message>) => {
    const token = currentToken();
    if (message.kind === "ask" && token) tell({ kind: "offer", token });
    if (message.kind === "offer" && !token) sessionStorage.setItem(KEY, message.token);
    if (message.kind === "sign out") forgetToken();
    if (currentToken() !== token) onChange();
  };
  if (!currentToken()) tell({ kind: "ask" });
}
