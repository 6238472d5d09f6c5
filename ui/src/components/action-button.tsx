import { type ComponentProps, type ReactNode, useState } from 'react';
import { perform } from '../shell/toasts.tsx';

interface Props extends ComponentProps<'button'> {
  readonly run: () => Promise<unknown>;
  /** The notification of a success. */
  readonly done?: string;
}

/** A button whose action makes a request. It ignores clicks until the page shows the outcome. */
export function ActionButton({ run, done, ...rest }: Props): ReactNode {
  const [isBusy, setBusy] = useState(false);
  const start = (): void => {
    if (isBusy) return;
    setBusy(true);
    perform(run, done, () => setBusy(false));
  };
  return <button type="button" className="button" aria-busy={isBusy} onClick={start} {...rest} />;
}
