sources += files('catalog.c', 'changes.c', 'events.c', 'keys.c', 'pgoutput.c', 'position.c', 'publication.c', 'server.c',
  'settings.c', 'snapshot.c', 'source.c', 'stream.c', 'table.c', 'times.c', 'types.c', 'values.c')
