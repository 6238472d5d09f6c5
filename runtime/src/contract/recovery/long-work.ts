/** Work whose duration grows with the data. Whoever waits for it judges it by its progress, and not by its age. */
import { z } from 'zod';

export const longWorkSchema = z.object({
  /** `recovery`, `join`, `catch-up`, `index build` or `restore`. Later releases may add others. */
  kind: z.string(),
  /** What tells two pieces of work of one kind apart, such as the name of the index. */
  subject: z.string().optional(),
  /** From 0 to 100, in steps of 0.1. */
  percent: z.number().min(0).max(100),
});
export type LongWork = z.infer<typeof longWorkSchema>;
