unit_tests += files('test_sql_engine.c')
unit_tests += files('test_sql_values.c')
unit_tests += files('test_sql_catalog.c')
