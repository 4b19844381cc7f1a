// The building blocks of the views.

import type { List as Source, Page } from "kassa-client";
import { queryString } from "kassa-client/transport";
import { count, make } from "../dom";
import type { Tone } from "../shared/order";
import { present } from "../shared/wording";
import { explain, isAboutLink, isAboutToken, PAGING } from "./api";

export type Child = Node | string;

/** The parameters of a view's address. Empty ones are left out. */
export type Query = Record<string, string | null | undefined>;

export const address = (path: string, query: Query = {}) => `#/${path}${queryString(Object.fromEntries(Object.entries(query).filter(([, value]) => value)))}`;

/** A view that has chosen something that its address left open. The full address keeps that choice when the view loads again. */
export interface AddressedView {
  nodes: Node[];
  fullAddress: string;
}

/** Loads the current view again. */
export const refresh = () => dispatchEvent(new Event("refresh"));

export function go(path: string, query?: Query) {
  if (location.hash === address(path, query)) refresh();
  else location.hash = address(path, query);
}

export const link = (text: string, path: string, query?: Query) => Object.assign(make("a", "", text), { href: address(path, query) });

export const buttonLink = (text: string, path: string) => Object.assign(link(text, path), { className: "button" });

export const button = (text: string, onclick: (event: MouseEvent) => unknown, className = "") =>
  Object.assign(make("button", className, text), { type: "button", onclick });

export const badge = (text: string, tone: Tone = "") => make("span", `badge ${tone}`, text);

export const muted = (...children: Child[]) => make("p", "muted", ...children);

export const paragraphs = (texts: string[]) => texts.map((text) => make("p", "", text));

export const empty = (text: string) => make("p", "empty", text);

export const errorNote = (...children: Child[]) => Object.assign(make("p", "note bad", ...children), { role: "alert" });

/** A text for the user, or `false` if there is nothing to warn of. */
export type Warning = string | false;

export const warningNotes = (warnings: Warning[] = []) =>
  present(...warnings).map((warning) => Object.assign(make("p", "note warn", warning), { role: "alert" }));

export const loading = (text = "Loading …") => Object.assign(make("p", "empty loading", text), { role: "status" });

export const heading = (title: string, ...beside: Child[]) => make("div", "heading", Object.assign(make("h1", "", title), { tabIndex: -1 }), ...beside);

export const toolbar = (...buttons: Child[]) => make("div", "toolbar", ...buttons);

export const card = (title: string, content: Child[], ...beside: Child[]) =>
  make("section", "card", make("div", "heading", make("h2", "", title), ...beside), ...content);

export type Fact = [name: string, value: Child, className?: string];

export const facts = (className: string, list: Fact[]) =>
  make("dl", className, ...list.map(([name, value, style]) => make("div", style, make("dt", "", name), make("dd", "", value))));

/** Links to the variants of a view, of which the one at index `current` is shown. */
export function tabs(label: string, links: HTMLElement[], current: number) {
  links[current]?.setAttribute("aria-current", "true");
  return Object.assign(make("nav", "tabs", ...links), { ariaLabel: label });
}

export type Column<T> = [title: string, cell: (row: T) => Child, className?: string];

/** Leaves out columns that are empty in all rows. On a phone each row becomes a block, whose cells show their `data-title`. */
export function table<T>(columns: Column<T>[], rows: T[]) {
  const filled = columns
    .map(([title, cell, className]) => ({ title, className, cells: rows.map(cell) }))
    .filter(({ cells }) => cells.some(Boolean));
  const body = rows.map((_, row) =>
    make("tr", "", ...filled.map(({ title, className, cells }) => {
      const cell = make("td", className, ...present(cells[row]));
      cell.dataset.title = title;
      return cell;
    })));
  const head = make("tr", "", ...filled.map(({ title, className }) => make("th", className, title)));
  return make("table", filled.length > 3 ? "wide" : "", make("thead", "", head), make("tbody", "", ...body));
}

/** Lets the keyboard go on at the first row that was added to the table in `box`. */
export const focusRow = (box: HTMLElement, index: number) => Object.assign(box.querySelector("tbody")?.rows[index] ?? box, { tabIndex: -1 }).focus();

export function failure(error: Error, tryAgain: () => void) {
  if (isAboutLink(error)) return errorNote(explain(error));
  return errorNote(explain(error), " ", isAboutToken(error) ? button("Sign in again", signOut) : button("Try again", tryAgain));
}

const signOut = () => dispatchEvent(new Event("sign out"));

/** A part of a view that loads, and may fail, by itself. */
export function deferred(load: () => Promise<Child[]>) {
  const box = make("div", "stack");
  const fill = async () => {
    box.replaceChildren(loading());
    box.replaceChildren(...(await load().catch((error) => [failure(error, fill)])));
  };
  fill();
  return box;
}

export interface List<T> {
  source(paging: { cursor?: string | null; limit: number }): Source<T>;
  pageSize: number;
  /** A filter that kassa does not have. */
  keep?(row: T): boolean;
  /** Whether further rows are read in the place of those that `keep` drops. */
  fillsPage?: boolean;
  /** Loads what the columns need besides the rows. */
  prepare?(rows: T[]): Promise<void>;
  columns: Column<T>[];
  ifEmpty: string;
  ifTruncated?: string;
  /** What the rows are called, such as "entries", if the list should say how many of them `keep` has searched. */
  searches?: string;
}

/** The rows that `keep` has kept. `searched` counts all rows that were read. */
type KeptPage<T> = Page<T> & { searched: number };

/** The most rows that kassa lists on one page. */
const PAGE_SIZE_MAX = 1000;

const joinPages = <T>(first: KeptPage<T>, next: KeptPage<T>): KeptPage<T> => ({
  ...next,
  data: [...first.data, ...next.data],
  searched: first.searched + next.searched,
});

export async function readPage<T>(list: List<T>, cursor?: string | null): Promise<KeptPage<T>> {
  let last = await readOnce(list, cursor, list.pageSize);
  let page = last;
  while (list.fillsPage && page.has_more && page.data.length < list.pageSize && last.data.length < last.searched) {
    // Each request doubles the rows that are searched, so many dropped rows cost few requests.
    last = await readOnce(list, page.cursor, Math.min(page.searched, PAGE_SIZE_MAX));
    page = joinPages(page, last);
  }
  return page;
}

async function readOnce<T>(list: List<T>, cursor: string | null | undefined, limit: number): Promise<KeptPage<T>> {
  const page = await list.source({ cursor, limit }).page(PAGING);
  const data = page.data.filter((row) => list.keep?.(row) ?? true);
  await list.prepare?.(data);
  return { ...page, data, searched: page.data.length };
}

export function showPage<T>(list: List<T>, page: KeptPage<T>) {
  const searched =
    page.has_more &&
    list.searches &&
    `the newest ${count(page.searched)} ${list.searches}. Press Show more to search older ones.`;
  const nothingYet = searched ? `None among ${searched}` : "Nothing found so far.";
  return present<Child>(
    page.data.length ? table(list.columns, page.data) : empty(page.has_more ? nothingYet : list.ifEmpty),
    page.data.length > 0 && searched && muted(`Found among ${searched}`),
    page.truncated && list.ifTruncated && make("p", "note warn", list.ifTruncated),
  );
}

/** A table that grows by one page with each press of a button. */
export function growingTable<T>(list: List<T>, firstPage?: KeptPage<T>) {
  const show = (page: KeptPage<T>): Child[] => {
    const showMore = async () => {
      footer.replaceChildren(loading());
      try {
        box.replaceChildren(...show(joinPages(page, await readPage(list, page.cursor))));
        focusRow(box, page.data.length);
      } catch (error) {
        footer.replaceChildren(failure(error as Error, showMore));
      }
    };
    const footer = make("div", "", button("Show more", showMore));
    return present(...showPage(list, page), page.has_more && footer);
  };
  const box = deferred(async () => show(firstPage ?? (await readPage(list))));
  return box;
}
