sources += files(
  'acceptor.c', 'acceptors.c', 'connection_limits.c', 'connection_rates.c', 'evict.c',
)
