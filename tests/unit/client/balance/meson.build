unit_tests += files('test_balance_planner.c', 'test_balance_step.c')
