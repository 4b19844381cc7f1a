// Keeps the token in each tab's session storage. Open tabs hand the token to a new tab, so no copy outlives the last tab.

import { BASE } from "./addresses";

const KEY = `token for ${BASE}`;

type Message = { kind: "ask" } | { kind: "offer"; token: string } | { kind: "sign out" };

const otherTabs = new BroadcastChannel(KEY);
const tell = (message: Message) => otherTabs.postMessage(message);

export const currentToken = () => sessionStorage.getItem(KEY) ?? undefined;

/** Stops the requests that were made with a token that is now forgotten. */
export class SignedOut extends Error {}

let session = new AbortController();

export const untilSignOut = () => session.signal;

export function forgetToken() {
  sessionStorage.removeItem(KEY);
  session.abort(new SignedOut());
  session = new AbortController();
}

export function signInAllTabs(token: string) {
  sessionStorage.setItem(KEY, token);
  tell({ kind: "offer", token });
}

export const signOutOtherTabs = () => tell({ kind: "sign out" });

/** Joins the other tabs. One of them may sign this tab in, or tell it to sign out. */
export function shareToken(onSignIn: () => void, signOut: () => void) {
  otherTabs.onmessage = ({ data: message }: MessageEvent<Message>) => {
    const token = currentToken();
    if (message.kind === "ask" && token) tell({ kind: "offer", token });
    if (message.kind === "sign out" && token) signOut();
    if (message.kind === "offer" && !token) {
      sessionStorage.setItem(KEY, message.token);
      onSignIn();
    }
  };
  if (!currentToken()) tell({ kind: "ask" });
}
