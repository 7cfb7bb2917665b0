/* Private to io/: the shared memory of a simulated machine. Writes by a process that has died are dropped: a
 * task, or a test, may not have noticed its death yet. */
#ifndef OTTLA_BASE_IO_SIM_SIM_SHMEM_H
#define OTTLA_BASE_IO_SIM_SIM_SHMEM_H

#include "base/io/process/shmem.h"

struct sim_piece;
/* Part of a disk, directly after its struct fs, where shmem_sim expects it. */
struct sim_shmem {
    struct sim_piece *first;
    bool dead;
};
extern const struct shmem_ops shmem_sim;

/* The process has died: keeps what is there now for the next one. */
void sim_shmem_died(struct sim_shmem *l);
/* Lets another process begin. lost: the machine was without power. */
void sim_shmem_restart(struct sim_shmem *l, bool lost);

#endif
