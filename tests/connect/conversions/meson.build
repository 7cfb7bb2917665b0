# What tests/connect/conversions_cases.py and registry_cases.py drive.
executable('conversions_driver', 'driver.c', 'pipeline.c', generated, include_directories: inc, link_with: libottla,
  dependencies: deps)
