/** Is preloaded into an instance, and shifts its wall clock by the milliseconds in the file beside its working directory. */
import { existsSync, readFileSync } from 'node:fs';

const file = `${process.env.TONEARM_WORKDIR}.clock`;
let shiftMs = 0;
setInterval(() => {
  shiftMs = existsSync(file) ? Number(readFileSync(file, 'utf8')) : 0;
}, 250).unref();

const { now } = Date;
Date.now = () => now() + shiftMs;
globalThis.Date = new Proxy(Date, {
  construct: (target, args, newTarget) =>
    Reflect.construct(target, args.length === 0 ? [Date.now()] : args, newTarget),
});
