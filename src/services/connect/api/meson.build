sources += files('call.c', 'changes.c', 'offsets.c', 'plugins.c', 'rights.c', 'show.c', 'states.c')
