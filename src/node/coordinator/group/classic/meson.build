sources += files(
  'classic.c', 'embedded.c', 'join.c', 'rebalance.c', 'session.c',
)
