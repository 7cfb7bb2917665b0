unit_tests += files('test_command.c', 'test_histogram.c', 'test_log_compare.c', 'test_log_files.c', 'test_output.c', 'test_produce_record.c')
