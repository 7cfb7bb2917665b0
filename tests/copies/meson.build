# What store_cases.py drives.
executable('store_shell', 'store_shell.c', generated, include_directories: inc, link_with: libottla, dependencies: deps)
