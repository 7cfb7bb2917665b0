/* For a command that has learned the right time from a cluster (client/cluster_clock.h). Any thread. */
#ifndef OTTLA_BASE_IO_CLOCK_CORRECTION_H
#define OTTLA_BASE_IO_CLOCK_CORRECTION_H

#include <stdint.h>

/* From now on, clock_wall_ms is so far ahead of this machine's clock. */
void clock_set_correction(int64_t ms);
int64_t clock_correction_ms(void);
/* clock_wall_ms without the correction, to compare with the times of this machine's files. */
int64_t clock_machine_ms(void);

#endif
