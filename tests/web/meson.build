# What tests/web/producer_cases.py runs beside ottla itself.
executable('producer_shell', 'producer_shell.c', generated, include_directories: inc, link_with: libottla, dependencies: deps)
