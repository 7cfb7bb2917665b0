unit_tests += files('test_remote.c')
