import type { ListedEvent } from '@tonearm/runtime/internal/contract';
import { type ReactNode, useState } from 'react';
import { Badge, Facts } from '../../components/layout.tsx';
import { dateTime } from '../../format.ts';
import { withParams } from '../../shell/route.ts';

export function EventRow({ event }: { event: ListedEvent }): ReactNode {
  const { time, kind, level, actor, instance, message, target, details } = event;
  const [isOpen, setOpen] = useState(false);
  const routine = /^(admin|auth)\./.test(kind) ? 'neutral' : 'info';
  const facts = Object.entries(details).map(([name, value]) => [name, String(value)] as const);
  const reported = details['unverifiedKubernetesUser'];
  return (
    <li>
      <time className="muted small" dateTime={time} title={time}>
        {dateTime(time)}
      </time>
      <Badge tone={level === 'warning' ? 'warn' : routine}>{kind}</Badge>
      <div>
        {message} {target !== undefined && <strong>{target}</strong>}
        <div className="muted small">
          <a href={withParams({ actor })}>{actor}</a>
          {reported !== undefined && ` (${reported}, unverified)`}
          {instance && ` on ${instance}`}
          {facts.length > 0 && (
            <>
              {' · '}
              <button
                type="button"
                className="link"
                aria-expanded={isOpen}
                onClick={() => setOpen(!isOpen)}
              >
                Details
              </button>
            </>
          )}
        </div>
        {isOpen && <Facts of={Object.fromEntries(facts)} />}
      </div>
    </li>
  );
}
