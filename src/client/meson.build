sources += files(
  'assertion.c', 'bearer.c', 'channel.c', 'client.c', 'connection.c', 'known_brokers.c', 'login.c', 'security.c',
)
subdir('admin')
subdir('scan')
subdir('schemas')
