unit_tests += files('test_spread.c')
