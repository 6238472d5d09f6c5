/** Infers the type of an index part with a path, such as `address.city` or `items[*].sku`, from the type of its field. */
import type { FieldType } from '../../../storage/core/spaces/field-types.ts';
import type { ValueOf, ValuesByType } from './value-types.ts';

interface Field {
  readonly name: string;
  readonly type: FieldType;
}

export type PathFrom<Name extends string> = `${Name}${'.' | '['}${string}`;

type Before<Text, End extends string> = Text extends `${infer Start}${End}${string}` ? Start : Text;
type FirstKey<Text> = Before<Before<Text, '.'>, '['> & string;
type ItemOf<T> = unknown extends T ? unknown : T extends readonly (infer Item)[] ? Item : never;

type Member<T, Key, Rest> = T extends readonly unknown[] | ValuesByType['scalar']
  ? never
  : Key extends keyof T
    ? At<T[Key] | (string extends keyof T ? null : never), Rest>
    : never;

/** The type at a path without `[*]`. It is `never` if there is no such value. */
type At<T, Path> = unknown extends T
  ? unknown
  : T extends null | undefined
    ? null
    : Path extends ''
      ? T
      : Path extends `["${infer Key}"]${infer Rest}` | `['${infer Key}']${infer Rest}`
        ? Member<T, Key, Rest>
        : Path extends `[${number}]${infer Rest}`
          ? At<ItemOf<T> | null, Rest>
          : Path extends `.${infer Text}`
            ? Text extends `${FirstKey<Text>}${infer Rest}`
              ? Member<T, FirstKey<Text>, Rest>
              : never
            : never;

type In<F, Path> = F extends Field
  ? Path extends `${infer List}[*]${infer Rest}`
    ? At<ItemOf<At<ValueOf<F>, List>>, Rest>
    : At<ValueOf<F> | (F extends { readonly isNullable: true } ? null : never), Path>
  : never;

type TextOf<Part> = Part extends { readonly field: infer Text } ? Text : Part;

type InNamed<F, Text> = F extends Field
  ? Text extends `${F['name']}${infer Path extends PathFrom<''>}`
    ? In<F, Path>
    : never
  : never;

/** The declared type of the value that a part names. `F` is the union of the space's fields. */
type Declared<F, Part> = Part extends {
  readonly field: infer Name;
  readonly path: infer Path extends string;
}
  ? In<Extract<F, { readonly name: Name }>, Path extends PathFrom<''> ? Path : `.${Path}`>
  : InNamed<F, TextOf<Part>>;

export type PathValueOf<F, Part> =
  | (unknown extends Declared<F, Part>
      ? Part extends { readonly type: infer Type extends FieldType }
        ? ValuesByType[Type]
        : never
      : Declared<F, Part>)
  | (Part extends { readonly isNullable: true } ? null : never);

/** Whether a part names a value inside a field, instead of one of the fields `Name`. */
export type HasPath<Name, Part> = Part extends { readonly path: string }
  ? true
  : TextOf<Part> extends Name
    ? false
    : TextOf<Part> extends PathFrom<string>
      ? true
      : false;

type IsScalar<T> = [T] extends [never]
  ? false
  : [T] extends [ValuesByType['scalar']]
    ? true
    : false;

/** Picks the parts whose paths lead to no scalar of a known type. */
export type WrongPaths<F extends Field, Part> = Part extends unknown
  ? HasPath<F['name'], Part> extends true
    ? IsScalar<NonNullable<PathValueOf<F, Part>>> extends true
      ? never
      : Part
    : never
  : never;
