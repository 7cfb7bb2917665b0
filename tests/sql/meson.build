# What tests/sql/tables_cases.py runs beside ottla itself.
executable('tables_shell', 'tables_shell.c', generated, include_directories: inc, link_with: libottla, dependencies: deps)
