sources += files('append.c', 'log.c', 'message.c', 'reader.c', 'table.c', 'topic.c', 'topics.c')
