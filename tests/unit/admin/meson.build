unit_tests += files('test_spread.c')
unit_tests += files('test_units.c')
unit_tests += files('test_where.c')
unit_tests += files('test_cause.c')
