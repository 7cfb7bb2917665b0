sources += files(
  'apply.c', 'batches.c', 'directories.c', 'drive.c', 'forks.c', 'format.c', 'format_advice.c', 'install.c', 'load.c',
  'node.c', 'order.c', 'promises.c', 'remember.c', 'repair.c', 'retain.c', 'scram_argument.c', 'serve.c', 'snapshot_file.c',
  'takeover.c', 'vouch.c',
)
