sources += files(
  'container.c', 'content.c', 'decompressor.c', 'encoding.c', 'family.c', 'files.c', 'fingerprint.c', 'folders.c', 'layout.c',
  'match.c', 'missed.c', 'names.c', 'order.c', 'patterns.c', 'probe.c', 'read.c', 'search.c', 'splitter.c', 'state.c', 'template.c',
)
