sources += files(
  'brokers.c', 'deletion.c', 'fetcher.c', 'follow.c', 'isr.c', 'laggards.c', 'leader.c', 'link.c', 'next_record.c',
  'replica.c', 'replicas.c', 'serve.c',
)
sources += files('compare.c', 'mirror.c', 'role.c')
