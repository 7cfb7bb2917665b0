unit_helpers += static_library('txn_world', 'world.c', generated, include_directories: inc, dependencies: deps + [cmocka])
unit_tests += files('test_txn_crash.c', 'test_txn_random.c', 'test_txn_story.c')
