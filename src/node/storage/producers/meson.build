sources += files(
  'eras.c', 'producer_snapshot.c', 'producers.c', 'shared_ids.c',
)
