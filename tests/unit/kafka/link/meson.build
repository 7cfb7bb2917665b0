unit_tests += files('test_link_state.c')
