/** The prefix of the issue with which an instance of any version reports that it cannot read the state provider. */
export const PROVIDER_UNREADABLE = 'The appointments cannot be read: ';

/** Returns why an instance with these issues cannot read the state provider, and so could not take a lease. */
export function providerTroubleIn(
  issues: readonly { readonly message: string }[] = [],
): string | undefined {
  const issue = issues.find(({ message }) => message.startsWith(PROVIDER_UNREADABLE));
  return issue?.message.slice(PROVIDER_UNREADABLE.length);
}
