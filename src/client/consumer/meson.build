sources += files('assignor.c', 'consumer.c', 'fetcher.c', 'member.c', 'positions.c', 'processor.c', 'uplink.c')
