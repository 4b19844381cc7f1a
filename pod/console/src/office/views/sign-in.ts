// Asks for a token. The address stays as it is, so a bookmark leads to its view afterwards.

import { make } from "../../dom";
import { present } from "../../shared/wording";
import { field, form, input } from "../fields";
import { signInAllTabs } from "../token";
import { errorNote, heading, muted, refresh, type Warning, warningNotes } from "../widgets";

export function signInView(refusal: string, lastWrite: Warning) {
  const token = input({ type: "password", required: true, pattern: "\\s*[!-~]+\\s*", title: "A token begins with kassa_" });
  const submit = () => {
    signInAllTabs(token.value.trim());
    refresh();
  };
  return [
    form("card sign-in", submit,
      heading("Sign in"),
      muted("Ask the person who runs kassa for a token. The right “view” lets you look, “warehouse” also lets you ship and count, and “shop” allows every change."),
      ...present(refusal && errorNote(refusal)),
      ...warningNotes([lastWrite]),
      field("Token", token),
      make("button", "primary", "Sign in")),
  ];
}
