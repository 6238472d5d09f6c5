/** Fails a job that has run a test file, but not a test that `feature-tests.ts` names in that file. */
import { FEATURE_TESTS, type FeatureTests } from './feature-tests.ts';
import { emptyResult, type FileResult } from './results.ts';

/** `files` are those of the job. One that declares no test has no result, and gets one here. */
export function failMissingTests(
  files: readonly string[],
  results: readonly FileResult[],
  named: FeatureTests = FEATURE_TESTS,
): readonly FileResult[] {
  const judged = [...results];
  for (const [feature, [file, title]] of Object.entries(named)) {
    if (!files.includes(file)) continue;
    let at = judged.findIndex((result) => result.file === file);
    if (at < 0) at = judged.push(emptyResult(file)) - 1;
    const result = judged[at]!;
    if ([...(result.titles ?? []), ...result.failures].includes(title)) continue;
    const failure = `"${title}" did not run, but test/runner/feature-tests.ts names it for "${feature}"`;
    judged[at] = { ...result, failures: [...result.failures, failure] };
  }
  return judged;
}
