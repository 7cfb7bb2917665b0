unit_tests += files('test_units.c')
