unit_tests += files('test_cel.c')
