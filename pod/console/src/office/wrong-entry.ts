/** An error in the form's control with this name. The control gets the focus, so that the user's correction lands there. */
export class WrongEntry extends Error {
  constructor(
    readonly control: string,
    message: string,
  ) {
    super(message);
  }
}
