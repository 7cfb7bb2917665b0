sources += files('groups.c', 'groups_streams.c', 'reset.c', 'shares.c')
