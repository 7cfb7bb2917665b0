unit_tests += files('test_times.c')
unit_tests += files('test_units.c')
