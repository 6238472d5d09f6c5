import {
  Children,
  type ComponentProps,
  cloneElement,
  isValidElement,
  type ReactElement,
  type ReactNode,
  useEffect,
  useState,
} from 'react';
import { steadyRows } from './steady-rows.ts';

type Row = ReactElement<ComponentProps<'tr'>>;

const GONE = { inert: true, 'aria-hidden': true };

function isRow(child: unknown): child is Row {
  return isValidElement(child) && child.type === 'tr';
}

/**
 * A table whose rows stay in place while the pointer is on it, so that a refresh cannot put another row's button
 * under a click. A row that has gone is struck out until the pointer leaves. This needs `tr` elements as children.
 */
export function SteadyTable(props: {
  head: ReactNode;
  isSteady: boolean;
  children: ReactNode;
}): ReactNode {
  const { head, isSteady, children } = props;
  const [held, setHeld] = useState<readonly Row[]>([]);
  const isHolding = held.length > 0;
  useEffect(() => {
    if (!isHolding) return undefined;
    // A user who types a filter or goes back wants other rows, wherever the pointer rests.
    const ended = new AbortController();
    for (const type of ['input', 'submit', 'popstate'])
      addEventListener(type, () => setHeld([]), { signal: ended.signal });
    return () => ended.abort();
  }, [isHolding]);
  const current = Children.toArray(children);
  const shown = isSteady && current.every(isRow) ? steadyRows(held, current) : undefined;
  // The handlers are not on the body, because the pointer passes through an inert row to the table.
  return (
    <table
      onPointerMove={({ currentTarget, target }) => {
        // React also passes on the events of a row's menu, which is elsewhere in the document.
        if (shown && shown.length > held.length && currentTarget.contains(target as Node))
          setHeld(shown.map(({ row }) => row));
      }}
      onPointerLeave={() => setHeld([])}
    >
      <thead>{head}</thead>
      <tbody>
        {shown?.map(({ row, isGone }) => (isGone ? cloneElement(row, GONE) : row)) ?? children}
      </tbody>
    </table>
  );
}
