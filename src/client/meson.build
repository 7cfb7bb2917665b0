sources += files('assertion.c', 'bearer.c', 'channel.c', 'client.c', 'known_brokers.c', 'connection.c', 'login.c', 'security.c')
