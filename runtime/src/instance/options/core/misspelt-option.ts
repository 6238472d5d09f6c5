/** Tells a misspelt instance option from an option of the application. */
import { suggest } from '../../../foundation/suggest.ts';
import { optionDefinitions } from './instance-options.ts';
import { normalizeOptionName } from './parse-options.ts';

/** Applications define their own options, and a shorter name too easily resembles a built-in one by chance. */
const LENGTH_MIN = 6;

export const OPTION_NAMES: readonly string[] = [...Object.keys(optionDefinitions), 'bucket_count'];

/** Returns the option that `name` probably stands for, or undefined if it is an option itself or resembles none. */
export function optionMeantBy(name: string): string | undefined {
  if (name.length < LENGTH_MIN || OPTION_NAMES.includes(normalizeOptionName(name)))
    return undefined;
  return suggest(name, OPTION_NAMES);
}
