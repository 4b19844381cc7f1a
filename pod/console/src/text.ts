// Keeps users' text from rearranging the sentence around it (Unicode Standard Annex #9). `make` and `say` pass every string
// through here: control characters are written out, and all right-to-left text is isolated, even inside kassa's own messages.
// So a sentence is safe without any care. `isolate` only adds where a value begins and ends, so that the value reads well too.

/** Lone surrogates, which UTF-8 cannot encode. So no text from the cluster can forge these marks. */
const [BEGIN, END] = ["\udc00", "\udc01"];

/** The blocks that Unicode reserves for right-to-left scripts. Regular expressions cannot ask for a character's direction. */
const RIGHT_TO_LEFT = "[\\u0590-\\u08ff\\ufb1d-\\ufdff\\ufe70-\\ufefc\\u{10800}-\\u{10fff}\\u{1e800}-\\u{1efff}]";
const HAS_RIGHT_TO_LEFT = new RegExp(RIGHT_TO_LEFT, "u");

/** Right-to-left words that follow each other. Other punctuation ends a phrase, because it may separate two values. */
const PHRASE = `${RIGHT_TO_LEFT}(?:[\\p{M}\\p{Join_Control}\\d '-]*${RIGHT_TO_LEFT})*\\p{M}*`;
const ISOLATED = new RegExp(`(${BEGIN}[^${END}]*${END}|${PHRASE})`, "u");
const MARKS = new RegExp(`[${BEGIN}${END}]`, "gu");

/** The characters that break a line, or set the direction of the text after them. */
const CONTROLS = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu;

/** Marks a name, an id or a reason as one value, which keeps its own digits, punctuation and Latin words. Only for display. */
export const isolate = (value: string): string => (HAS_RIGHT_TO_LEFT.test(value) ? BEGIN + value + END : value);

/** The nodes that show `text`. Unlike Unicode's own isolates, `bdi` adds nothing to an id that the user copies. */
export const textNodes = (text: string): (Node | string)[] =>
  pieces(text, (value) => Object.assign(document.createElement("bdi"), { textContent: value }));

/** `text` for a place that takes no elements: the window's title, an option or an attribute. */
export const plainText = (text: string): string => pieces(text, (value) => `\u2068${value}\u2069`).join("");

/** The text of an element that `textNodes` has filled, with its values marked again. */
export const textOf = (element: Element): string =>
  Array.from(element.childNodes, ({ nodeName, textContent }) =>
    nodeName === "BDI" ? isolate(textContent ?? "") : textContent,
  ).join("");

function pieces<T>(text: string, wrap: (value: string) => T): (T | string)[] {
  return text
    .replace(CONTROLS, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`)
    .split(ISOLATED)
    .map((piece, index) => (index % 2 ? wrap(piece.replace(MARKS, "")) : piece))
    .filter((piece) => piece !== "");
}
