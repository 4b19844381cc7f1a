// The steps that all actions share: fill in a form, confirm what it will do, and wait for kassa.

import { Refused } from "kassa-client";
import { byId, make, say } from "../../dom";
import { present } from "../../shared/wording";
import { explain, isAboutToken } from "../api";
import { form } from "../fields";
import { hasRight, type Right } from "../rights";
import { SignedOut } from "../token";
import { beginWrite, discardWrite, newId, pendingWrite, type Write, writesOfOtherTabs } from "../unanswered";
import { button, buttonLink, type Child, errorNote, failure, loading, muted, refresh, toolbar, type Warning, warningNotes } from "../widgets";
import { acceptVersion, finishWrite, isRecent, OrderChanged, Outdated, Untraceable } from "../writes";
import { WrongEntry } from "../wrong-entry";
import { keepEntries } from "./keep-entries";

export interface Draft {
  /** An action without a title and fields has no form, and begins with its confirmation. */
  title?: string;
  fields?: Child[];
  /** Shown in the form, and again in the confirmation. */
  warnings?: Warning[];
  /** Turns the fields into a write with this id. Throws an error for the user if they are wrong. */
  plan(id: string): Plan;
}

export type Plan = Omit<Write, "id" | "subject"> & { warnings?: Warning[] };

/** Drafts a change of an order, an item or a customer. */
export type Action<T> = (subject: T) => Draft | Promise<Draft>;

export type Offer<T> = [label: string, action: Action<T>, needs: Right];

/** An order, an item or a customer, with the actions on it. */
export interface Subject<T> {
  /** Heads each step and the final message, which may come when the user has gone on to another view. */
  title: string;
  /** The state that the view shows. */
  seen: T;
  read(): Promise<T>;
  changes(seen: T, now: T): string[];
  /** The actions that are possible in a state. An action must be the same function in all states. */
  actions(state: T): Offer<T>[];
}

/** A form whose write was not recorded, and why. */
interface Refusal {
  message: string;
  fields: Child[];
}

const dialog = byId<HTMLDialogElement>("dialog");
let isSending = false;
/** Reopens the form of the pending write. A write has none after a reload, or if its action has no form. */
let reopen: ((problem: Error) => void) | undefined;
/** Whether the open dialog's write has ended because kassa did not take the token. */
let wasTokenRefused = false;

/** What the user must know of this tab's last write if the session ends now, which closes the dialog. */
export function lastWriteWarning(): Warning {
  if (pendingWrite())
    return "The last change in this tab is unanswered, and may be recorded. Check the history or the statement before you enter it again.";
  return wasTokenRefused && "Nothing was recorded of the change that you have just confirmed. Sign in, and enter it again.";
}

/** A button for each action that the token may take. Without a `className`, the first button stands out. */
export const actionButtons = <T>(subject: Subject<T>, className?: string) =>
  subject.actions(subject.seen)
    .filter(([, , right]) => hasRight(right))
    .map(([label, action], index) => button(label, () => start(label, subject, action), className ?? (index ? "" : "primary")));

/** Goes on with a write that a reload has interrupted. An older write waits for the user. */
export function resumeWrite() {
  const write = pendingWrite();
  if (write && isRecent(write)) send();
  else remind();
}

/** Calls `signOut`, once the user knows of the unanswered writes of all tabs. */
export function confirmSignOut(signOut: () => void) {
  const writes = present<Write>(pendingWrite(), ...writesOfOtherTabs.values());
  if (!writes.length) return signOut();
  const places = writes.map((write) =>
    make("li", "", namedMessage(write, `“${write.question}” Check the ${write.path.startsWith("orders/") ? "history" : "statement"}.`)));
  const advice = "It may or may not be recorded. Sign out stops repeating it and forgets it, so check it before anybody enters it again.";
  const buttons = toolbar(closeButton(), stepButton("Sign out anyway", signOut, "primary"));
  show(undefined, "A change is unanswered", ...warningNotes([advice]), make("ul", "effects", ...places), buttons);
}

/** Leaves no trace of the user's actions in this tab. */
export function forgetActions() {
  discardWrite();
  writesOfOtherTabs.clear();
  reopen = undefined;
  dialog.close();
  dialog.replaceChildren();
  say(byId("notice"), "");
  remind();
}

const namedMessage = ({ subject }: Write, text: string) => make("span", "", `${subject}: ${text}`);

function remind() {
  const [write, reminder] = [pendingWrite(), byId("unfinished")];
  reminder.hidden = !write;
  reminder.firstChild!.replaceWith(write ? namedMessage(write, "Your last change may not be recorded yet. ") : "");
}

dialog.onclose = () => {
  wasTokenRefused = false;
  remind();
};
byId("resume").onclick = () => showPending();

function show(subject: string | undefined, title: string, ...content: Child[]) {
  const heading = Object.assign(make("h2", "", title), { id: "dialog-title", tabIndex: -1 });
  dialog.replaceChildren(make("hgroup", "", ...present(subject && muted(subject)), heading), ...content);
  if (!dialog.open) dialog.showModal();
  // No button gets the focus, so a second press of Enter confirms nothing.
  focusOn(dialog.querySelector<HTMLElement>("[autofocus]") ?? dialog.querySelector<HTMLElement>("input, select") ?? heading);
}

/** What the user types next replaces an entry, and is not added to its digits. */
function focusOn(element: HTMLElement) {
  element.focus();
  if (element instanceof HTMLInputElement) element.select();
}

/** Ignores the second half of a double click, which was aimed at the previous step's button. */
const stepButton = (text: string, act: () => void, className = "") => button(text, (event) => event.detail > 1 || act(), className);

const closeButton = () => stepButton("Close", () => dialog.close());

const effects = (write: Write) => make("ul", "effects", ...write.effects.map((effect) => make("li", "", effect)));

/** Reads the subject again and says what has changed, because its view may have been open for hours. */
async function start<T>(label: string, subject: Subject<T>, action: Action<T>, refusal?: Refusal) {
  if (pendingWrite()) return showPending();
  const restart = (refusal?: Refusal) => start(label, subject, action, refusal);
  const cause = present(refusal && errorNote(refusal.message));
  const placeholder = loading();
  const isWanted = () => dialog.open && placeholder.isConnected;
  say(byId("notice"), "");
  show(subject.title, label, placeholder, toolbar(closeButton()));
  try {
    const now = await subject.read();
    const draft = subject.actions(now).some(([, possible]) => possible === action) && (await action(now));
    if (!isWanted()) return;
    const changes = subject.changes(subject.seen, now);
    const changed = changes.length > 0 && `Something has changed since you opened this page. ${changes.join(" ")}`;
    if (changed) refresh();
    if (!draft) return show(subject.title, `“${label}” is no longer possible`, ...cause, ...warningNotes([changed]), toolbar(closeButton()));
    if (refusal) keepEntries(refusal.fields, draft.fields ?? []);
    edit(subject.title, { ...draft, warnings: [changed, ...(draft.warnings ?? [])] }, restart, refusal?.message);
  } catch (error) {
    if (isWanted()) show(subject.title, label, ...cause, failure(error as Error, () => restart(refusal)), toolbar(closeButton()));
  }
}

function edit(subject: string, draft: Draft, restart: (refusal: Refusal) => void, warning?: string) {
  const { title, fields } = draft;
  if (!title || !fields) return confirm(subject, draft, closeButton());
  const onRefusal = (problem: Error) => {
    const message = `Nothing was recorded. ${explain(problem)}`;
    // The form has checked its entries, so a refusal mostly means that the subject has changed.
    if (problem instanceof Outdated || problem instanceof Refused) restart({ message, fields });
    else edit(subject, draft, restart, message);
  };
  const review = () => {
    try {
      confirm(subject, draft, stepButton("Back", () => edit(subject, draft, restart)), onRefusal);
    } catch (error) {
      edit(subject, draft, restart, (error as Error).message);
      const control = error instanceof WrongEntry && dialog.querySelector("form")!.elements.namedItem(error.control);
      if (control instanceof HTMLElement) focusOn(control);
    }
  };
  const buttons = toolbar(closeButton(), make("button", "primary", "Review"));
  show(subject, title, form("stack", review, ...present(warning && errorNote(warning)), ...warningNotes(draft.warnings), ...fields, buttons));
}

function confirm(subject: string, draft: Draft, back: Child, onRefusal?: (problem: Error) => void) {
  const id = newId();
  const { warnings = [], ...write } = { id, subject, ...draft.plan(id) };
  const agree = () => {
    beginWrite(write);
    reopen = onRefusal;
    send();
  };
  const notes = warningNotes([...(draft.warnings ?? []), ...warnings]);
  show(write.subject, write.question, ...notes, effects(write), toolbar(back, stepButton("Confirm", agree, "primary")));
}

async function send() {
  if (isSending) return;
  isSending = true;
  showPending();
  const write = pendingWrite()!;
  const outcome = await finishWrite().catch((problem: Error) => problem);
  isSending = false;
  if (outcome instanceof SignedOut) return;
  wasTokenRefused = isAboutToken(outcome);
  if (typeof outcome === "string") {
    dialog.close();
    if (location.hash === write.redirect?.[0]) history.replaceState(null, "", write.redirect[1]);
    byId("notice").replaceChildren(namedMessage(write, outcome), ...present(write.onward && buttonLink(...write.onward)));
  } else if (outcome instanceof OrderChanged) {
    showConflict(outcome);
  } else if (outcome instanceof Untraceable) {
    show(write.subject, "This change may have been recorded", muted(`“${write.question}”`), errorNote(outcome.message), toolbar(closeButton()));
  } else if (pendingWrite()) {
    showPending(explain(outcome));
  } else if (reopen) {
    reopen(outcome);
  } else {
    show(write.subject, "Nothing was recorded", errorNote(explain(outcome)), toolbar(closeButton()));
  }
  remind();
  refresh();
}

function showConflict({ message, version }: OrderChanged) {
  const write = pendingWrite()!;
  const discard = () => {
    discardWrite();
    dialog.close();
    refresh();
  };
  const sendAnyway = () => {
    acceptVersion(version);
    send();
  };
  const buttons = toolbar(closeButton(), stepButton("Send anyway", sendAnyway), stepButton("Discard", discard, "primary"));
  show(write.subject, write.question, effects(write), errorNote(`${message} Check the order's history before you decide.`), buttons);
}

function showPending(cause = "") {
  const write = pendingWrite()!;
  if (isSending) return show(write.subject, write.question, effects(write), loading("Recording …"));
  const advice = errorNote(`${cause} This change may or may not be recorded. Trying again is safe: it is never recorded twice.`);
  show(write.subject, write.question, effects(write), advice, toolbar(closeButton(), stepButton("Try again", send, "primary")));
}
