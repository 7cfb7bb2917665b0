sources += files('framing.c', 'library.c', 'listeners.c', 'lobby.c')
