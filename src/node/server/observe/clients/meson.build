sources += files(
  'arrivals.c', 'complaints.c', 'disconnects.c', 'experience.c', 'exporter_watch.c', 'lost_route.c',
)
