sources += files('fiber.c', 'sim.c', 'sim_disk.c', 'sim_host.c', 'sim_net.c', 'sim_node.c', 'sim_shmem.c')
