import tseslint from 'typescript-eslint';

const pureGlobals = [
  'setTimeout',
  'setInterval',
  'setImmediate',
  'clearTimeout',
  'clearInterval',
  'clearImmediate',
  'queueMicrotask',
  'fetch',
  'performance',
  'crypto',
  'process',
  'Buffer',
];

export default tseslint.config(
  {
    ignores: [
      '**/dist/**',
      '**/node_modules/**',
      '.tonearm/**',
      '.tools/**',
      'coverage/**',
      // Linted as a project of its own, by the test that creates one.
      'cli/template/**',
      'ui/src/api/operations.ts',
      '**/fixtures/**/*.js',
      '**/*.mjs',
      '**/*.cjs',
    ],
  },
  {
    files: ['**/*.ts', '**/*.tsx'],
    extends: [...tseslint.configs.strictTypeChecked],
    languageOptions: {
      parserOptions: {
        projectService: true,
        tsconfigRootDir: import.meta.dirname,
      },
    },
    rules: {
      '@typescript-eslint/no-floating-promises': [
        'error',
        {
          // etcd3 builders are lazy thenables: unawaited, they never run.
          checkThenables: true,
          allowForKnownSafeCalls: [
            {
              from: 'package',
              package: 'node:test',
              name: ['describe', 'it', 'test', 'before', 'after', 'beforeEach', 'afterEach'],
            },
          ],
        },
      ],
      '@typescript-eslint/switch-exhaustiveness-check': [
        'error',
        { considerDefaultExhaustiveForUnions: true },
      ],
      '@typescript-eslint/return-await': ['error', 'in-try-catch'],
      '@typescript-eslint/explicit-module-boundary-types': 'error',
      '@typescript-eslint/restrict-template-expressions': [
        'error',
        { allowNumber: true, allowBoolean: true },
      ],
      '@typescript-eslint/no-confusing-void-expression': [
        'error',
        { ignoreArrowShorthand: true, ignoreVoidReturningFunctions: true },
      ],
      // A method that satisfies an asynchronous port may have nothing to wait for.
      '@typescript-eslint/require-await': 'off',
      '@typescript-eslint/no-unsafe-class-instance-assignment': 'off',
      '@typescript-eslint/no-unused-vars': [
        'error',
        { ignoreRestSiblings: true, argsIgnorePattern: '^_' },
      ],
      // A switch over the kinds of a union counts once, however many kinds there are.
      complexity: ['error', { max: 12, variant: 'modified' }],
      'max-depth': ['error', 3],
      'max-params': ['error', 4],
      'no-console': 'error',
    },
  },
  {
    files: ['runtime/src/*/**/*.ts', 'operator/src/{core,controller}/**/*.ts'],
    ignores: [
      '**/*.test.ts',
      '**/adapters/**',
      'runtime/src/{foundation,stateboard,launcher,client,testing,test-doubles}/**',
      'runtime/src/instance/{*,options/*}.ts',
    ],
    rules: {
      'no-restricted-globals': ['error', ...pureGlobals],
      'no-restricted-properties': [
        'error',
        { object: 'Date', property: 'now' },
        { object: 'Math', property: 'random' },
      ],
      'no-restricted-syntax': [
        'error',
        {
          selector: "NewExpression[callee.name='Date'][arguments.length=0]",
          message: 'Take time from a Clock.',
        },
        {
          // This matches `peers.call(address, 'some.method', …)`, which bypasses the declared types.
          selector:
            "CallExpression[callee.property.name='call'][arguments.1.type='Literal']:matches([callee.object.name='peers'], [callee.object.property.name='peers'])",
          message: 'Declare the method in peer-methods.ts, and call it with callPeer.',
        },
      ],
    },
  },
  {
    // An object for the arguments would be allocated for every routed call.
    files: ['runtime/src/net/peer-method.ts'],
    rules: { 'max-params': ['error', 5] },
  },
  {
    // Bytes are passed as an array and positions: an object for each would be made millions of times a second.
    files: ['runtime/src/storage/core/{row-writer,memory/**/*,capture/*}.ts'],
    rules: { 'max-params': ['error', 7] },
  },
  {
    files: ['**/*.test.ts', 'test/**/*.ts'],
    rules: {
      '@typescript-eslint/no-non-null-assertion': 'off',
    },
  },
);
