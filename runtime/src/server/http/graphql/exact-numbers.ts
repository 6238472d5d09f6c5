/**
 * Rejects a number that would be rounded on its way to an `ID`, a `Long` or a role's own scalar, which may stand for a
 * decimal. GraphQL hands every number to a resolver as a double.
 */
import {
  type DocumentNode,
  type FloatValueNode,
  type GraphQLSchema,
  type GraphQLType,
  getNamedType,
  type IntValueNode,
  isInputObjectType,
  TypeInfo,
  typeFromAST,
  visit,
  visitWithTypeInfo,
} from 'graphql';
import { isPrintedDouble, isRounded } from '../../../contract/parsing/number-texts.ts';
import {
  describeRounded,
  hasRounded,
  roundedText,
} from '../../../contract/parsing/rounded-numbers.ts';
import { ClusterError } from '../../../foundation/errors.ts';

/** `variables` must come from `parseNotingRounded`. */
export function requireExactNumbers(
  schema: GraphQLSchema,
  document: DocumentNode,
  variables: unknown,
): void {
  const types = new TypeInfo(schema);
  const checkLiteral = ({ value }: IntValueNode | FloatValueNode): void => {
    const type = types.getInputType() ?? undefined;
    // An ID in the query keeps its text.
    if (isRounded(value) && getNamedType(type)?.name !== 'ID') check(type, value, 'query');
  };
  visit(
    document,
    visitWithTypeInfo(types, {
      IntValue: checkLiteral,
      FloatValue: checkLiteral,
      VariableDefinition: ({ variable, type }) =>
        checkVariable(typeFromAST(schema, type), variables, variable.name.value, 'variables'),
    }),
  );
}

function checkVariable(
  type: GraphQLType | undefined,
  holder: unknown,
  key: string,
  path: string,
): void {
  if (type === undefined || !hasRounded(holder)) return;
  const field = `${path}.${key}`;
  const text = roundedText(holder, key);
  if (text !== undefined) check(type, text, field);
  const value = holder[key];
  if (!hasRounded(value)) return;
  const named = getNamedType(type);
  // A map in a role's own scalar keeps its notes, so it is checked when it becomes a row or an input.
  const fields = isInputObjectType(named) ? named.getFields() : {};
  for (const step of Object.keys(value))
    checkVariable(Array.isArray(value) ? type : fields[step]?.type, value, step, field);
}

/** A number in a form in which programs print its double passes, because the sender may have meant that double. */
function check(type: GraphQLType | undefined, text: string, field: string): void {
  const name = getNamedType(type)?.name;
  if (name === 'Float' || name === 'Int' || isPrintedDouble(text)) return;
  const problem = name === 'Long' ? 'Long must be an integer below 2^53.' : describeRounded(text);
  throw new ClusterError('REQUEST_INVALID', { field, message: `${field}: ${problem}` });
}
