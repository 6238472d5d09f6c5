/** Work whose duration grows with the data. Whoever waits for it judges it by its progress, and not by its age. */
import { z } from 'zod';

export const longWorkSchema = z.object({
  /** `recovery`, `join`, `catch-up`, `index build` or `restore`. Later releases may add others. */
  kind: z.string(),
  /** What tells two pieces of work of one kind apart, such as the name of the index. */
  subject: z.string().optional(),
  percent: z.int().min(0).max(100),
});
export type LongWork = z.infer<typeof longWorkSchema>;

export function stepOf({ kind, subject }: LongWork): string {
  return subject === undefined ? kind : `${kind} (${subject})`;
}

/** Describes the newest work, for which any older work usually waits, as in `join (download) 42%`. */
export function describeWork(all: readonly LongWork[] | undefined): string | undefined {
  const work = all?.at(-1);
  return work && `${stepOf(work)} ${work.percent}%`;
}
