sources += files(
  'aside.c', 'damage.c', 'loss.c', 'lost_markers.c', 'repair.c', 'repair_write.c', 'scrub.c', 'scrub_indexes.c',
  'verified.c', 'verify.c',
)
