unit_tests += files('test_backlog.c', 'test_client_metrics.c', 'test_commit_wait.c', 'test_coordinators.c', 'test_fetch_read.c', 'test_fetch_session.c', 'test_fetch_wait.c', 'test_flushers.c', 'test_follower_session.c', 'test_history.c', 'test_housekeeping.c', 'test_isr_story.c', 'test_event_log.c', 'test_markers.c', 'test_mover.c', 'test_network.c', 'test_node_replicas.c', 'test_peers.c', 'test_quirks.c', 'test_quorum.c', 'test_refusal.c', 'test_request_memory.c', 'test_share_persist.c', 'test_share_sessions.c', 'test_share_take.c', 'test_shares.c', 'test_symptoms.c')
exe = executable('test_rights', 'test_rights.c', generated, include_directories: inc, link_with: libottla,
  dependencies: deps + [cmocka])
test('rights', exe, suite: 'unit', args: [meson.project_source_root() / 'src'])
