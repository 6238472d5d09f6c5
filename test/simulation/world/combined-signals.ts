/**
 * Node never collects a signal from `AbortSignal.any` while it has a listener. A killed process removes none, so one such
 * signal would keep all its memory, and that of its run. This module removes the listeners in its place.
 */
import { getEventListeners } from 'node:events';
import type { VirtualProcess } from './process.ts';

const SWEEP_EVERY = 500;

const realAny = AbortSignal.any.bind(AbortSignal);
const owners = new Map<WeakRef<AbortSignal>, VirtualProcess>();
let created = 0;

export function combineSignals(owner: VirtualProcess, signals: AbortSignal[]): AbortSignal {
  const signal = realAny(signals);
  owners.set(new WeakRef(signal), owner);
  if (++created === SWEEP_EVERY) releaseSignals(({ isAlive }) => !isAlive);
  return signal;
}

export function releaseSignals(hasEnded: (owner: VirtualProcess) => boolean): void {
  created = 0;
  for (const [reference, owner] of owners) {
    const signal = reference.deref();
    if (signal !== undefined && !hasEnded(owner)) continue;
    owners.delete(reference);
    if (signal === undefined) continue;
    for (const listener of getEventListeners(signal, 'abort'))
      signal.removeEventListener('abort', listener as () => void);
  }
}
