sources += files(
  'bounds.c', 'call.c', 'duckdb.c', 'engine.c', 'explain.c', 'failure.c', 'numeric_sum.c', 'parquet.c', 'query.c', 'scan.c',
  'vector.c',
)
