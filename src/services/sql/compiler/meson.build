sources += files(
  'aggregate.c', 'array.c', 'call.c', 'coerce.c', 'compare.c', 'compiler.c', 'compound.c', 'expr.c', 'expression.c',
  'from.c', 'from_function.c', 'group.c', 'guess.c', 'layer.c', 'lineage.c', 'long_names.c', 'mixed.c', 'order.c',
  'origin.c', 'parse.c', 'print.c', 'query.c', 'resolve.c', 'row.c', 'scope.c', 'select.c', 'stream.c', 'subquery.c',
  'support.c', 'type_name.c', 'view.c', 'window.c', 'with.c',
)
