unit_tests += files('test_client_match.c', 'test_config.c', 'test_describe.c', 'test_own.c')
