unit_tests += files()
unit_tests += files('test_sql_engine.c')
