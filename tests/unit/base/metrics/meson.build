unit_tests += files('test_metrics.c')
