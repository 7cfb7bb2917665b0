unit_tests += files('test_coord.c')
