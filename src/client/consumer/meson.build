sources += files('assignor.c', 'member.c', 'positions.c', 'uplink.c')
