unit_tests += files('test_wire.c')
unit_tests += files('test_cause.c', 'test_classify.c')
