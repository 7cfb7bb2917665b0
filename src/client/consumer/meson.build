sources += files('assignor.c', 'fetcher.c', 'member.c', 'positions.c', 'uplink.c')
