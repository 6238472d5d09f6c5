/** The last log lines of a simulated process. `SIM_LOGS=1`, or a part of a process's name, also prints every line. */
import type {
  LogFields,
  Logger,
  LoggerOptions,
} from '../../../../runtime/src/foundation/logger.ts';
import type { VirtualTime } from '../virtual-time.ts';

export interface LogLine {
  readonly atMs: number;
  readonly level: 'debug' | 'info' | 'warn' | 'error';
  readonly message: string;
  readonly fields: LogFields;
}

const LINES_MAX = 200;
const LEVELS: readonly LoggerOptions['level'][] = ['debug', 'info', 'warn', 'error', 'silent'];

export class ProcessLog {
  readonly lines: LogLine[] = [];
  readonly #time: VirtualTime;
  readonly #name: string;
  readonly #onLine: (line: LogLine) => void;
  readonly #isPrinted: boolean;

  constructor(time: VirtualTime, name: string, onLine: (line: LogLine) => void) {
    const printed = process.env['SIM_LOGS'] ?? '';
    this.#time = time;
    this.#name = name;
    this.#onLine = onLine;
    this.#isPrinted = printed === '1' || (printed !== '' && name.includes(printed));
  }

  logger(least: LoggerOptions['level'] = 'info', own: LogFields = {}): Logger {
    const at = (level: LogLine['level']): Logger['info'] =>
      LEVELS.indexOf(level) < LEVELS.indexOf(least)
        ? () => undefined
        : (fields, message) =>
            this.#add({ atMs: this.#time.nowMs, level, message, fields: { ...own, ...fields } });
    const child = (fields: LogFields): Logger => this.logger(least, { ...own, ...fields });
    return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error'), child };
  }

  text(lines: readonly LogLine[] = this.lines): string {
    const format = ({ atMs, level, message, fields }: LogLine): string => {
      const rest = JSON.stringify({ ...fields, instance: undefined, uuid: undefined }, printable);
      return `${(atMs / 1000).toFixed(3).padStart(9)} ${this.#name} ${level}: ${message} ${rest}\n`;
    };
    return lines.map(format).join('');
  }

  #add(line: LogLine): void {
    // The promise callbacks of a process's last event still run after it has exited.
    if (!this.#time.current.isAlive) return;
    if (this.lines.push(line) > LINES_MAX) this.lines.shift();
    if (this.#isPrinted) process.stderr.write(this.text([line]));
    this.#onLine(line);
  }
}

function printable(_key: string, value: unknown): unknown {
  return value instanceof Error || typeof value === 'bigint' ? String(value) : value;
}
