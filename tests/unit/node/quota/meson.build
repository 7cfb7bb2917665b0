unit_tests += files('test_connections.c', 'test_limits.c', 'test_pace.c', 'test_quotas.c', 'test_rate.c')
