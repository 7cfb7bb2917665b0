unit_tests += files('test_hasher.c', 'test_point.c')
