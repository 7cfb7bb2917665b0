subdir('checksums')
subdir('cleaner')
subdir('directory')
subdir('journal')
subdir('keys')
subdir('producers')
subdir('recovery')
subdir('repair')
sources += files(
  'aborts.c', 'append.c', 'change.c', 'epochs.c', 'export.c', 'figures.c', 'flush.c', 'identity.c', 'index.c', 'log.c',
  'log_lock.c', 'lookup.c', 'markers.c', 'open_files.c', 'read.c', 'rewinds.c', 'roll.c', 'segment.c', 'segment_aborts.c', 'remote_part.c', 'writeback.c',
)
