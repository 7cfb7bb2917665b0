unit_tests += files('test_aws_settings.c', 'test_cgroup.c', 'test_early_oom.c', 'test_log_writer.c', 'test_loop.c', 'test_loop_watch.c',
  'test_real_path.c', 'test_resolve.c', 'test_tls.c', 'test_worker.c')
if get_option('b_sanitize') != 'thread' # which does not follow a switch of stacks; and there is one thread only
  unit_tests += files('test_sim.c')
endif
