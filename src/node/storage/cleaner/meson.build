sources += files(
  'clean.c', 'clean_batch.c', 'clean_map.c', 'clean_range.c', 'clean_segment.c', 'clean_txns.c', 'cleaner.c',
  'digest.c', 'offset_map.c', 'swap.c',
)
