unit_tests += files('test_where.c')
