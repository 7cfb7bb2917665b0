sources += files(
  'bodies.c', 'duplex.c', 'exchange.c', 'guard.c', 'holders.c', 'https.c', 'lenient.c', 'login.c', 'request.c',
  'route.c', 'target.c',
)
