import { z } from 'zod';
import { toRfc3339, zonedTimeProblem } from '../../foundation/timestamps.ts';

/** A point in time that a user chooses. It must have a zone, and the result is in RFC 3339. */
export const zonedTimeSchema = z
  .string()
  .overwrite(toRfc3339)
  .superRefine((text, context) => {
    const message = zonedTimeProblem(text);
    if (message !== undefined) context.addIssue({ code: 'custom', message });
  })
  .meta({ format: 'date-time' });
