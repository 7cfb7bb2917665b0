sources += files(
  'access.c', 'ends.c', 'object_store.c',
  'bytes.c', 'cell.c', 'cluster.c', 'commit.c', 'decoder.c', 'encoder.c', 'latest.c', 'layout.c', 'members.c',
  'ranges.c', 'reader.c', 'sample.c', 'scan.c', 'selection.c', 'system.c', 'tables.c', 'transaction.c',
  'fields.c', 'guesses.c', 'plain_json.c', 'warnings.c',
)
