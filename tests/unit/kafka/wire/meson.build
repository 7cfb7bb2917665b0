unit_tests += files('test_wire.c')
