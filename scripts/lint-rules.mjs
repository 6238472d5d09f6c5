/** The project's own lint rules. `.oxlintrc.jsonc` says to which files they apply. */

function forbid(selector, message) {
  return { create: (context) => ({ [selector]: (node) => context.report({ node, message }) }) };
}

export default {
  meta: { name: 'tonearm' },
  rules: {
    'no-current-date': forbid(
      "NewExpression[callee.name='Date'][arguments.length=0]",
      'Take time from a Clock.',
    ),
    // This matches `peers.call(address, 'some.method', …)`, which bypasses the declared types.
    'no-untyped-peer-call': forbid(
      "CallExpression[callee.property.name='call'][arguments.1.type='Literal']:matches([callee.object.name='peers'], [callee.object.property.name='peers'])",
      'Declare the method in peer-methods.ts, and call it with callPeer.',
    ),
  },
};
