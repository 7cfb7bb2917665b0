sources += files(
  'admin.c', 'auditor.c', 'classic.c', 'client.c', 'cluster.c', 'committed.c', 'committer.c', 'consumer.c',
  'damage.c', 'director.c', 'episodes.c', 'examiner.c', 'switchover.c', 'harm.c', 'client_history.c', 'ledger.c', 'letter_reader.c',
  'linked.c', 'loss.c', 'operator.c', 'producer.c', 'reader.c', 'restorer.c', 'retainer.c', 'run.c',
  'script.c', 'secured.c', 'security_admin.c', 'settings.c', 'sharer.c', 'sharing.c', 'slowness.c', 'store.c', 'table.c', 'tiered_cluster.c', 'transactor.c',
  'trouble.c', 'watch.c', 'wide_reader.c',
)
