subdir('json')
subdir('time')

sources += files('array.c', 'big.c', 'error.c', 'numeric.c', 'numeric_arithmetic.c', 'numeric_powers.c', 'numeric_sum.c',
  'real.c', 'scalar.c', 'type.c', 'value.c')
