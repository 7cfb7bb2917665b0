unit_helpers += static_library('storage_appending', 'appending.c', 'copies.c', generated, include_directories: inc, dependencies: deps + [cmocka])
unit_tests += files('test_clean.c', 'test_damage.c', 'test_scrub.c', 'test_index.c', 'test_journal.c', 'test_keys.c', 'test_log.c', 'test_many.c', 'test_producers.c', 'test_segments.c', 'test_move.c', 'test_waits.c', 'test_write_marks.c')
unit_tests += files('test_aborts.c', 'test_checked_append.c', 'test_checksums.c', 'test_false_alarms.c', 'test_manifest.c', 'test_marker_files.c', 'test_recovery_rows.c', 'test_tiered.c', 'test_verified.c')
