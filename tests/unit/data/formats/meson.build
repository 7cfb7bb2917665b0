unit_tests += files('test_avro.c')
