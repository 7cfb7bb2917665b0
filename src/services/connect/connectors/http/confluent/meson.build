sources += files('keys.c', 'message.c', 'oauth.c', 'settings.c', 'sink.c')
