unit_tests += files('test_connect_config.c')
