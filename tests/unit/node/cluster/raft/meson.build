unit_helpers += raft_host
unit_tests += files('test_convert.c', 'test_quorum_text.c', 'test_raft.c', 'test_strangers.c')
