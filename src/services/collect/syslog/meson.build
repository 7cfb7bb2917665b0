sources += files('framer.c', 'message.c', 'queue.c', 'receiver.c', 'structured.c', 'syslog.c', 'timestamp.c')
