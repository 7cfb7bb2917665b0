unit_tests += files('test_point.c')
