/**
 * Lets an event handler open a dialog. The dialog is kept in a global store instead of in the calling component, so it
 * stays open even if a refresh removes that component, such as a table row.
 */
import type { ReactNode } from 'react';
import { createStore } from '../shell/store.ts';
import { FormDialog, type FormDialogProps } from './dialog.tsx';

type Question = Omit<FormDialogProps, 'onClose'>;

const open = createStore<{ readonly question: Question; readonly id: number } | undefined>(
  undefined,
);
let lastId = 0;

// Back, Forward and a link leave the page that the dialog belongs to.
addEventListener('popstate', () => open.set(undefined));

export function ask(question: Question): void {
  open.set({ question, id: ++lastId });
}

export function inform(title: string, children: ReactNode): void {
  ask({ title, children, action: undefined, onSubmit: () => Promise.resolve() });
}

export function AskedDialog(): ReactNode {
  const current = open.use();
  if (current === undefined) return null;
  const close = (): void => {
    // This dialog's action may already have opened another dialog, which must stay open.
    if (open.get() === current) open.set(undefined);
  };
  return <FormDialog key={current.id} {...current.question} onClose={close} />;
}
