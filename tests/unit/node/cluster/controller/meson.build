unit_tests += files('test_acls.c', 'test_cluster.c', 'test_controller.c', 'test_heartbeat.c', 'test_links.c', 'test_lives.c', 'test_placement.c', 'test_ranking.c', 'test_recovery.c', 'test_replicas.c', 'test_slow_brokers.c', 'test_tokens.c')
exe = executable('test_controller_traces', 'test_traces.c', generated, include_directories: inc, link_with: libottla,
  dependencies: deps + [cmocka])
test('controller-traces', exe, suite: 'unit', timeout: 120, args: files('traces/brokers', 'traces/directories', 'traces/elections',
  'traces/eligible', 'traces/reassignments', 'traces/stricter', 'traces/upgrade'))
