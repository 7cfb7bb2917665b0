sources += files(
  'arrivals.c', 'complaints.c', 'disconnects.c', 'experience.c', 'lost_route.c',
)
