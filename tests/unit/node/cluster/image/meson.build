unit_tests += files('test_image.c')
