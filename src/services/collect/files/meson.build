sources += files(
  'container.c', 'content.c', 'family.c', 'files.c', 'fingerprint.c', 'folders.c', 'layout.c', 'match.c', 'names.c',
  'order.c', 'patterns.c', 'read.c', 'splitter.c', 'state.c',
)
