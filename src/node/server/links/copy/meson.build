sources += files('catch_up.c', 'copier.c', 'copy.c', 'lag_clock.c', 'controller_requests.c', 'near.c', 'session.c', 'tail.c', 'tombstones.c', 'upstream.c')
