unit_tests += files('test_remote_segments.c')
