import type { ReactNode } from 'react';
import { Notice } from './states.tsx';

/** Names the instances that the statistics of functions or jobs leave out. */
export function MissingInstances({ names }: { names: readonly string[] }): ReactNode {
  if (names.length === 0) return null;
  return (
    <Notice tone="warn" title="The figures are incomplete">
      These instances did not respond, or run a version that does not report them:{' '}
      {names.join(', ')}.
    </Notice>
  );
}
