sources += files(
  'bodies.c', 'budget.c', 'duplex.c', 'exchange.c', 'files.c', 'guard.c', 'holders.c', 'https.c', 'lockout.c',
  'openapi.c', 'request.c', 'route.c', 'session.c', 'settings.c', 'target.c', 'users.c', 'waiting.c',
)
