/** Modal dialogs. They trap the focus, close on Escape, and return the focus to where it was. */
import { Dialog, DialogHeading } from '@ariakit/react';
import { type ReactNode, useEffect, useRef, useState } from 'react';
import { queries } from '../api/queries.ts';
import { messageOf } from '../format.ts';
import { dismissAll, notify } from '../shell/toasts.tsx';
import { type FormValues, formValues } from './fields.tsx';
import { Icon } from './icon.tsx';
import { Notice } from './states.tsx';

interface ModalProps {
  readonly title: string;
  readonly shape?: 'wide' | 'drawer' | undefined;
  readonly onClose: () => void;
  readonly children?: ReactNode;
}

export function Modal({ title, shape, onClose, children }: ModalProps): ReactNode {
  // Existing notifications are dismissed when a dialog opens. They would cover its buttons, and the user could not
  // close them, because a modal dialog blocks clicks outside it.
  useEffect(dismissAll, []);
  return (
    <Dialog
      open
      onClose={onClose}
      className={`dialog ${shape ?? ''}`}
      backdrop={<div className="backdrop" />}
      // A click outside closes a side panel (`drawer`) but not a dialog, so that a stray click does not discard a form.
      hideOnInteractOutside={shape === 'drawer'}
    >
      <DialogHeading render={<h2 />}>{title}</DialogHeading>
      {children}
      <button
        type="button"
        className="icon-button dialog-close"
        aria-label="Close"
        onClick={onClose}
      >
        <Icon name="close" />
      </button>
    </Dialog>
  );
}

export interface FormDialogProps extends ModalProps {
  /** The label of the submit button. If it is undefined, the dialog only shows information and has no such button. */
  readonly action: string | undefined;
  readonly isDangerous?: boolean;
  readonly done?: string;
  readonly onSubmit: (values: FormValues) => Promise<unknown>;
}

/**
 * These attributes make a dialog's body focusable, so that the arrow keys scroll it. The body also gets the initial
 * focus. Otherwise a control further down would get it, and a long dialog would open scrolled to that control.
 */
const READABLE = { tabIndex: 0, role: 'group', 'aria-label': 'Details' };

/** A request that was sent cannot be cancelled. */
function closeLabel(action: string | undefined, isBusy: boolean): string {
  if (action === undefined) return 'Done';
  return isBusy ? 'Hide' : 'Cancel';
}

/** A dialog with a form. If `onSubmit` fails, it stays open, shows the error and keeps the user's input. */
export function FormDialog(props: FormDialogProps): ReactNode {
  const { action, isDangerous = false, done, onSubmit, children, ...modal } = props;
  const [error, setError] = useState('');
  const [isBusy, setBusy] = useState(false);
  const form = useRef<HTMLFormElement>(null);
  const isForReading = action === undefined || modal.shape === 'wide';

  async function submit(values: FormValues): Promise<void> {
    setBusy(true);
    setError('');
    try {
      await onSubmit(values);
      if (done !== undefined) notify(done);
      // The user may have closed the dialog meanwhile, and opened another.
      if (form.current !== null) modal.onClose();
    } catch (failure) {
      if (form.current === null) notify(messageOf(failure), 'bad');
      else setError(messageOf(failure));
    }
    setBusy(false);
    await queries.invalidateQueries();
  }

  return (
    <Modal {...modal}>
      <form
        ref={form}
        onSubmit={(event) => {
          event.preventDefault();
          event.stopPropagation();
          if (!isBusy && action !== undefined) void submit(formValues(event.currentTarget));
        }}
      >
        <div className="dialog-body" {...(isForReading && READABLE)}>
          {children}
        </div>
        {error && <Notice tone="bad">{error}</Notice>}
        <div className="dialog-foot">
          <button type="button" className="button" onClick={modal.onClose}>
            {closeLabel(action, isBusy)}
          </button>
          {action !== undefined && (
            <button
              type="submit"
              className={`button ${isDangerous ? 'danger' : 'primary'}`}
              aria-busy={isBusy}
            >
              {action}
            </button>
          )}
        </div>
      </form>
    </Modal>
  );
}
