/** The waits are defined in the runtime, because its own tests use them too. */
export * from '../../runtime/src/test-doubles/wait-until.ts';
