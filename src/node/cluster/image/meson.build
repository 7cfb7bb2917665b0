sources += files(
  'acls.c', 'cluster.c', 'configs.c', 'delta.c', 'difference.c', 'image.c', 'objects.c', 'principals.c', 'record.c',
  'scram.c', 'snapshot.c', 'token.c', 'topic.c', 'topics.c',
)
sources += files('links.c', 'page.c', 'partition.c', 'pool.c', 'ranking.c', 'remote_decisions.c')
