/** Lists the names that entry points export, including those that they pass on with `export *`. */
import ts from 'typescript';

export interface Entry {
  readonly specifier: string;
  readonly file: string;
}

/** Returns a line such as `@tonearm/runtime value runCluster` for each name. */
export function listExports(entries: readonly Entry[]): readonly string[] {
  const program = ts.createProgram(
    entries.map(({ file }) => file),
    { module: ts.ModuleKind.NodeNext, customConditions: ['source'], noLib: true, types: [] },
  );
  const checker = program.getTypeChecker();
  return entries.flatMap(({ specifier, file }) => {
    const source = program.getSourceFile(file);
    const module = source && checker.getSymbolAtLocation(source);
    if (module === undefined) throw new Error(`${file} is not a module`);
    return checker
      .getExportsOfModule(module)
      .map((symbol) => `${specifier} ${kindOf(checker, symbol)} ${symbol.name}`);
  });
}

function kindOf(checker: ts.TypeChecker, symbol: ts.Symbol): 'type' | 'value' {
  if (symbol.declarations?.some(ts.isTypeOnlyImportOrExportDeclaration) === true) return 'type';
  const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
  return target.flags & ts.SymbolFlags.Value ? 'value' : 'type';
}
