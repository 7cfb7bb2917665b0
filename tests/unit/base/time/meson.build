unit_tests += files('test_time.c')
