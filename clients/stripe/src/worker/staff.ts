// The routes of the page for staff. All forms post to the page itself, so it works below any prefix of a proxy.

import { type Context, Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { deleteCookie, getSignedCookie, setSignedCookie } from "hono/cookie";
import type { KassaStripe } from "../kassa-stripe.js";
import { messageOf } from "../text.js";
import { listPage, STYLE_HASH, signInPage } from "./page.js";
import { isSecret, sign } from "./secret.js";

/** Holds the time at which the session ends. */
const COOKIE = "kassa_stripe_staff";
/** Without a path, a browser sends the cookie only to the page's own folder, and not to a shop on the same host. */
const COOKIE_OPTIONS = { path: undefined, httpOnly: true, sameSite: "Lax" } as const;
/** A working day. */
const SESSION_MS = 12 * 3600 * 1000;
const FORM_BYTES_MAX = 16 * 1024;
const HEADERS = {
  "Cache-Control": "no-store",
  // No script runs, and no other site can show the page in a frame.
  "Content-Security-Policy": `default-src 'none'; style-src '${STYLE_HASH}'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'`,
  "X-Content-Type-Options": "nosniff",
};
const NOTICES = new Map([
  ["dismissed", "The matter is dismissed. That has moved no money."],
  ["gone", "Nothing was dismissed: that matter has ended or changed meanwhile."],
]);

export function staffRoutes(cards: KassaStripe, secret: string): Hono {
  /** The token of the session's forms, if there is a session. A site on the same host or domain gets the cookie sent, but cannot read this. */
  async function tokenOf(c: Context): Promise<string | undefined> {
    const endMs = Number(await getSignedCookie(c, secret, COOKIE));
    return endMs > Date.now() ? sign(`form ${endMs}`, secret) : undefined;
  }

  const pageNumberOf = (c: Context) => Math.max(1, Number.parseInt(c.req.query("page") ?? "", 10) || 1);
  const list = (c: Context, token: string, notice?: string) =>
    listPage({ matters: cards.matters(), health: cards.health(), page: pageNumberOf(c), token, notice });

  async function signIn(c: Context, given: string): Promise<Response> {
    if (!isSecret(given.trim(), secret)) return c.html(signInPage("That is not the secret."), 403);
    // A proxy may end TLS, so only the browser knows the scheme.
    const secure = c.req.header("Origin")?.startsWith("https:");
    await setSignedCookie(c, COOKIE, String(Date.now() + SESSION_MS), secret, { ...COOKIE_OPTIONS, secure });
    return c.redirect("./", 303);
  }

  const app = new Hono();
  app.use("/", bodyLimit({ maxSize: FORM_BYTES_MAX, onError: (c) => c.text("The form is too large.", 413) }));
  app.use("/", (c, next) => {
    for (const [name, value] of Object.entries(HEADERS)) c.header(name, value);
    return next();
  });
  app.get("/", async (c) => {
    const token = await tokenOf(c);
    return c.html(token ? list(c, token, NOTICES.get(c.req.query("notice") ?? "")) : signInPage());
  });
  app.post("/", async (c) => {
    const form = new URLSearchParams(await c.req.text());
    if (form.has("secret")) return signIn(c, form.get("secret")!);
    const token = await tokenOf(c);
    if (!token) return c.html(signInPage("Nothing was changed, because you are not signed in."), 403);
    if (!isSecret(form.get("token") ?? "", token)) {
      return c.html(list(c, token, "Nothing was changed: that button was on an old page, or on another site."), 403);
    }
    if (form.has("sign-out")) {
      deleteCookie(c, COOKIE, COOKIE_OPTIONS);
      return c.redirect("./", 303);
    }
    try {
      const notice = cards.dismiss(form.get("dismiss") ?? "") ? "dismissed" : "gone";
      return c.redirect(`./?page=${pageNumberOf(c)}&notice=${notice}`, 303);
    } catch (error) {
      return c.html(list(c, token, `Nothing was dismissed, because the worker cannot save: ${messageOf(error)}`), 503);
    }
  });
  return app;
}
