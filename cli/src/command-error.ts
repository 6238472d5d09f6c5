/** An error for the user. Its message says why the command failed and what to do about it. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  readonly exitCode: number;
  /** The response of the instance, if the error comes from one. */
  readonly body: object | undefined;

  constructor(message: string, exitCode = 1) {
    super(message);
    this.exitCode = exitCode;
  }
}
