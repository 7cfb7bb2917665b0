sources += files('append.c', 'catalog_rights.c', 'log.c', 'message.c', 'reader.c', 'table.c', 'topic.c', 'topics.c')
