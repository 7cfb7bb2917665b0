unit_tests += files('test_leader.c', 'test_follower.c', 'test_link.c', 'test_replica_random.c', 'test_serve.c')
unit_tests += files('test_remote_chunk.c')
unit_tests += files('test_mirror.c', 'test_offset_times.c', 'test_purges.c', 'test_fetcher_routes.c')
