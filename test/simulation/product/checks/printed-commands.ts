/** Finds the commands in a condition's message, as a person would who copies them into a terminal. */

/** A command ends at a quote, at punctuation, or where the sentence goes on. */
const COMMAND =
  /\b(?:kubectl|tonearm) [a-z](?:'\{\S*\}'|.)*?(?="|[.,;](?: |$)| (?:and|to|restores|lists) |$)/g;
const ONLY_READS = /^kubectl (describe|get|logs) |\btonearm (\w+ )?(status|list|logs)\b/;

/** Returns the commands that change something. */
export function commandsIn(message: string): readonly string[] {
  return (message.match(COMMAND) ?? []).filter((command) => !ONLY_READS.test(command));
}
