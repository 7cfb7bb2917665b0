# What tests/formats/*_cases.py drive, through driver.py.
executable('driver', 'driver.c', generated, include_directories: inc, link_with: libottla, dependencies: deps)
