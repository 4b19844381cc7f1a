// The back office: shows the view that the address names. `views/` only reads, and `actions/` has the forms that write.

import { Refused } from "kassa-client";
import { byId, onSubmit, say } from "../dom";
import { ZONE } from "../shared/dates";
import { plainText, textOf } from "../text";
import { confirmSignOut, forgetActions, lastWriteWarning, resumeWrite } from "./actions/dialog";
import { decodeId } from "./addresses";
import { explain, isAboutLink, isAboutToken } from "./api";
import { hasRight, isPacker, learnRights } from "./rights";
import { learnSettings } from "./settings";
import { currentToken, forgetToken, shareToken, signOutOtherTabs } from "./token";
import { shareWrites } from "./unanswered";
import { customerView } from "./views/customer";
import { itemView } from "./views/item";
import { itemsView } from "./views/items";
import { nextParcelAddress } from "./views/next-parcel";
import { orderView } from "./views/order";
import { ordersView } from "./views/orders";
import { searchView } from "./views/search";
import { signInView } from "./views/sign-in";
import { slipView } from "./views/slip";
import { todayView } from "./views/today";
import { address, type AddressedView, empty, failure, go, heading, loading, refresh } from "./widgets";

const view = byId("view");
const query = byId<HTMLInputElement>("query");
/** The address of the view, and the page that it is a variant of. */
let shown = { hash: "", page: "" };

/** Gives the content of a view, or the address to which the view leads on. */
async function load(section: string, encodedId: string, parameters: URLSearchParams): Promise<Node[] | AddressedView | string> {
  await Promise.all([learnRights(), learnSettings()]);
  const [id, text] = [decodeId(encodedId), parameters.get("q")];
  if (section === "") return isPacker() && !parameters.size ? address("orders", { show: "pack" }) : todayView(parameters);
  if (section === "orders" && id) return orderView(id);
  if (section === "orders") return text ? searchView(text) : ordersView(parameters);
  if (section === "slips" && id) return slipView(id, parameters.get("shipment"));
  if (section === "parcel-after" && id) return nextParcelAddress(id);
  if (section === "items" && id) return itemView(id, parameters.get("location"));
  if (section === "items") return itemsView(parameters);
  if (section === "customers" && id) return customerView(id);
  return [heading("Not found"), empty("The office has no page with this address.")];
}

function errorView(error: Error): Node[] {
  if (isAboutToken(error)) {
    const page = signInView(currentToken() ? explain(error) : "", lastWriteWarning());
    endSession();
    return page;
  }
  if (isAboutLink(error) || (error instanceof Refused && error.code.endsWith("_not_found"))) return [heading("Not found"), empty(explain(error))];
  return [heading("This page could not be loaded"), failure(error, refresh)];
}

function adoptAddress({ nodes, fullAddress }: AddressedView): Node[] {
  history.replaceState(null, "", fullAddress);
  shown.hash = location.hash;
  return nodes;
}

async function render() {
  const [, section = "", id = "", search] = location.hash.match(/^#\/?([^/?]*)\/?([^?]*)(.*)/) ?? [];
  const parameters = new URLSearchParams(search);
  for (const tab of document.querySelectorAll<HTMLAnchorElement>("header nav a")) {
    tab.ariaCurrent = tab.hash.split("?")[0] === `#/${section}` ? "page" : null;
  }
  query.value = parameters.get("q") ?? "";
  // A tab, such as a location's, shows a variant of the same page. The page keeps its height, and so the user's place in it.
  const page = [section, id, parameters.get("q"), parameters.get("cursor")].join("/");
  const isVariant = page === shown.page && location.hash !== shown.hash;
  shown = { hash: location.hash, page };
  view.style.minHeight = isVariant ? `${view.offsetHeight}px` : "";
  const placeholder = loading();
  view.replaceChildren(placeholder);
  document.title = "kassa office";
  const content = await load(section, id, parameters).catch((error: Error) => error);
  // The user may have gone on to another view meanwhile.
  if (!placeholder.isConnected) return;
  if (typeof content === "string") return location.replace(content);
  view.replaceChildren(...(content instanceof Error ? errorView(content) : "nodes" in content ? adoptAddress(content) : content));
  byId("sign-out").hidden = !currentToken();
  // The bare address leads a packer to the parcels.
  byId<HTMLAnchorElement>("to-today").href = address("", { show: isPacker() ? "today" : null });
  say(byId("view-only"), isPacker() ? "Warehouse" : "View only");
  byId("view-only").hidden = hasRight("shop") || content instanceof Error;
  const title = view.querySelector("h1")!;
  document.title = plainText(`${textOf(title)} · kassa office`);
  const tab = isVariant ? view.querySelector<HTMLElement>(".tabs [aria-current]") : null;
  if (document.activeElement !== query) (byId("notice").querySelector("a") ?? tab ?? title).focus({ preventScroll: true });
}

/** Whoever signs in next may be somebody else, who must neither see nor finish this user's change. */
function endSession() {
  forgetToken();
  forgetActions();
}

function signOutThisTab() {
  endSession();
  // The address may name a customer.
  history.replaceState(null, "", address(""));
  render();
}

function signOut() {
  confirmSignOut(() => {
    signOutOtherTabs();
    signOutThisTab();
  });
}

addEventListener("refresh", render);
addEventListener("sign out", signOut);
addEventListener("hashchange", () => {
  byId<HTMLDialogElement>("dialog").close();
  say(byId("notice"), "");
  render();
});
onSubmit("search", () => {
  query.blur();
  go("orders", { q: query.value.trim() });
});
byId("sign-out").onclick = signOut;
say(byId("zone"), `Times are in your time zone, ${ZONE}.`);
shareToken(render, signOutThisTab);
shareWrites();
render();
resumeWrite();
