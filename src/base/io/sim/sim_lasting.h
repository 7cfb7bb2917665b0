/* Private to io/: the lasting memory of a simulated machine. Writes by a process that has died are dropped: a
 * task, or a test, may not have noticed its death yet. */
#ifndef OTTLA_BASE_IO_SIM_SIM_LASTING_H
#define OTTLA_BASE_IO_SIM_SIM_LASTING_H

#include "base/io/lasting.h"

struct sim_piece;
/* Part of a disk, directly after its struct fs, where lasting_sim expects it. */
struct sim_lasting {
    struct sim_piece *first;
    bool dead;
};
extern const struct lasting_ops lasting_sim;

/* The process has died: keeps what is there now for the next one. */
void sim_lasting_died(struct sim_lasting *l);
/* Lets another process begin. lost: the machine was without power. */
void sim_lasting_restart(struct sim_lasting *l, bool lost);

#endif
