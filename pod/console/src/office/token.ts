// Keeps the token in each tab's session storage. Open tabs hand the token to a new tab, so no copy outlives the last tab.

import { BASE } from "./addresses";

const KEY = `token for ${BASE}`;
/** Local storage counts the sign-outs, for the tabs that are closed or on another site just then. */
const SIGN_OUTS_KEY = `sign-outs of ${BASE}`;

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
  sessionStorage.removeItem(SIGN_OUTS_KEY);
  session.abort(new SignedOut());
  session = new AbortController();
}

const signOuts = (storage: Storage) => Number(storage.getItem(SIGN_OUTS_KEY));

function keepToken(token: string) {
  sessionStorage.setItem(KEY, token);
  if (signOuts(localStorage)) sessionStorage.setItem(SIGN_OUTS_KEY, `${signOuts(localStorage)}`);
}

export function signInAllTabs(token: string) {
  keepToken(token);
  tell({ kind: "offer", token });
}

export function signOutOtherTabs() {
  localStorage.setItem(SIGN_OUTS_KEY, `${signOuts(localStorage) + 1}`);
  tell({ kind: "sign out" });
}

/** Joins the other tabs. One of them may sign this tab in, or tell it to sign out. */
export function shareToken(onSignIn: () => void, signOut: () => void) {
  const followMissedSignOut = () => currentToken() && signOuts(sessionStorage) < signOuts(localStorage) && signOut();
  followMissedSignOut();
  // The browser's Back button may revive the page without loading it.
  addEventListener("pageshow", followMissedSignOut);
  otherTabs.onmessage = ({ data: message }: MessageEvent<Message>) => {
    const token = currentToken();
    if (message.kind === "ask" && token) tell({ kind: "offer", token });
    if (message.kind === "sign out" && token) signOut();
    if (message.kind === "offer" && !token) {
      keepToken(message.token);
      onSignIn();
    }
  };
  if (!currentToken()) tell({ kind: "ask" });
}
