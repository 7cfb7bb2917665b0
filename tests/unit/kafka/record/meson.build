unit_tests += files('test_compress.c', 'test_record.c', 'test_validate.c')
