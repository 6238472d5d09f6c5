// eslint-disable-next-line @typescript-eslint/unbound-method -- It is called with its receiver below.
const { charCodeAt } = String.prototype;

/** Like `text.charCodeAt(at)`. Code that meets strings of many internal kinds would look that method up for each character. */
export function unitAt(text: string, at: number): number {
  return charCodeAt.call(text, at);
}
