/**
 * Shows notifications about the outcome of actions. A success notification disappears by itself, and any other stays
 * until it is dismissed or a dialog opens.
 */
import type { ReactNode } from 'react';
import { onLeftOut } from '../api/client.ts';
import { queries } from '../api/queries.ts';
import { Icon } from '../components/icon.tsx';
import { messageOf } from '../format.ts';
import { createStore } from './store.ts';

interface Toast {
  readonly id: number;
  readonly tone: 'good' | 'warn' | 'bad';
  readonly text: string;
}

const toasts = createStore<readonly Toast[]>([]);
let lastId = 0;

function dismiss(id: number): void {
  toasts.set(toasts.get().filter((toast) => toast.id !== id));
}

export function dismissAll(): void {
  toasts.set([]);
}

export function notify(text: string, tone: Toast['tone'] = 'good'): void {
  const id = ++lastId;
  toasts.set([...toasts.get().slice(-2), { id, tone, text }]);
  if (tone === 'good') setTimeout(() => dismiss(id), 4000);
}

onLeftOut((names) =>
  notify(
    `These instances are down, and get the change when they return: ${names.join(', ')}.`,
    'warn',
  ),
);

/**
 * Runs an action that needs no dialog, and reports its outcome in a notification. `done` is the text for success, and
 * `onEnd` is called once the page has been refreshed.
 */
export function perform(work: () => Promise<unknown>, done?: string, onEnd?: () => void): void {
  void work()
    .then(
      () => {
        if (done !== undefined) notify(done);
      },
      (error: unknown) => notify(messageOf(error), 'bad'),
    )
    .then(() => queries.invalidateQueries())
    .then(onEnd);
}

export function Toasts(): ReactNode {
  return (
    <div className="toasts" role="status" aria-label="Notifications">
      {toasts.use().map(({ id, tone, text }) => (
        <div key={id} className={`toast ${tone}`}>
          <Icon name={tone} />
          <span>{text}</span>
          <button
            type="button"
            className="icon-button"
            aria-label="Dismiss"
            onClick={() => dismiss(id)}
          >
            <Icon name="close" />
          </button>
        </div>
      ))}
    </div>
  );
}
