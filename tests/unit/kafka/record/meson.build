unit_tests += files('test_compress.c', 'test_reader_position.c', 'test_record.c', 'test_validate.c')
