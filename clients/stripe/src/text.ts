// Ids and messages come from users and from other systems. They must not begin a line of the log, or rearrange a sentence.

const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

export const escapeInvisible = (text: string): string =>
  text.replace(INVISIBLE, (character) => `\\u{${character.codePointAt(0)!.toString(16)}}`);

export const quote = (text: string): string => escapeInvisible(JSON.stringify(text));

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
