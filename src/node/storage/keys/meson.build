sources += files(
  'key_file.c', 'key_index.c', 'key_notes.c', 'key_search.c',
)
