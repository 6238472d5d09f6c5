/** Records a profile with V8's sampling profiler. The inspector session is inside the process, and opens no port. */
export async function profileCpu(during: () => Promise<void>): Promise<string> {
  const { Session } = await import('node:inspector/promises');
  const session = new Session();
  session.connect();
  try {
    await session.post('Profiler.enable');
    await session.post('Profiler.start');
    await during();
    return JSON.stringify((await session.post('Profiler.stop')).profile);
  } finally {
    session.disconnect();
  }
}
