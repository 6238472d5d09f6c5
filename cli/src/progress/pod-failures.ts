/** What `tonearm up` prints about the calls that failed with status 500. */
import { textAt } from '../embedded/api/json.ts';
import { entriesIn, LogTails, logFileOf } from './pod-logs.ts';

const MESSAGES = ['a function of a role failed', 'a request failed unexpectedly'];
const FRAMES_SHOWN = 3;
const MESSAGE_LENGTH_MAX = 300;
const NOT_OF_THE_APPLICATION = /node_modules|\bnode:|\/runtime\/(src|dist)\/|<anonymous>\)$/;

export class PodFailures {
  readonly #logs: string;
  readonly #began: string;
  readonly #tails = new LogTails();
  #lastFrames = '';

  /** `began` is an ISO 8601 time. Failures before it belong to an earlier run. */
  constructor(logs: string, began: string) {
    this.#logs = logs;
    this.#began = began;
  }

  /** Returns a text for each failure that was logged since the last call. The instances limit how many they log. */
  read(pods: readonly unknown[]): readonly string[] {
    const found = pods.flatMap((pod) =>
      entriesIn(this.#tails.read(logFileOf(pod, this.#logs)), MESSAGES).map((entry) => {
        return { entry, time: textAt(entry, 'time'), pod: textAt(pod, 'metadata', 'name') };
      }),
    );
    return found
      .filter(({ time }) => time >= this.#began)
      .sort((a, b) => a.time.localeCompare(b.time))
      .map(({ entry, pod }) => this.#describe(entry, pod));
  }

  #describe(entry: unknown, pod: string): string {
    const place = textAt(entry, 'fn') || textAt(entry, 'route');
    const message = printable(textAt(entry, 'error', 'message').slice(0, MESSAGE_LENGTH_MAX));
    const reference = textAt(entry, 'reference');
    const frames = framesOf(textAt(entry, 'error', 'stack'));
    // A function that keeps failing has the same frames each time, so they are shown once.
    const isRepeated = frames === this.#lastFrames;
    this.#lastFrames = frames;
    const head = `${printable(place)} failed on ${pod}: ${message}`;
    return `${head}${reference && ` (reference ${reference})`}${isRepeated ? '' : frames}`;
  }
}

function framesOf(stack: string): string {
  const frames = stack.split('\n').filter((line) => line.startsWith('    at '));
  const own = new Set(frames.filter((frame) => !NOT_OF_THE_APPLICATION.test(frame)));
  return [...own]
    .slice(0, FRAMES_SHOWN)
    .map((frame) => `\n       ${printable(frame)}`)
    .join('');
}

/** A message may quote a caller's input, whose control characters must not reach the terminal. */
function printable(text: string): string {
  return text.replaceAll(/\p{Cc}/gu, ' ');
}
