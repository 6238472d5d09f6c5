import type { ReactNode } from 'react';
import { href } from '../shell/route.ts';

/** Links a sharding key to its lookup. A browser does not send the fragment, so the key reaches no proxy's log. */
export function KeyLink({ text }: { text: string }): ReactNode {
  return (
    <a
      className="mono"
      onClick={() => scrollTo(0, 0)}
      href={href('data', { tab: 'keys', key: text })}
    >
      {text}
    </a>
  );
}
