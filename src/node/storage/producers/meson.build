sources += files(
  'eras.c', 'open_txns.c', 'producer_snapshot.c', 'producers.c', 'shared_ids.c',
)
