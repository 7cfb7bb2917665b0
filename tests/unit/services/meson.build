subdir('connect')
subdir('sql')

unit_tests += files('test_alerts.c', 'test_collect_files.c', 'test_collect_layout.c', 'test_syslog.c')
unit_tests += files('test_tenants.c')
