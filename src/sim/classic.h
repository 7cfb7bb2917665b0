/* What the members of the classic group know together, and what must be true:
 *  G1. Within a generation, a partition has one owner.
 *  G2. The next owner begins at the last acknowledged offset, or after it. */
#ifndef OTTLA_SIM_CLASSIC_H
#define OTTLA_SIM_CLASSIC_H

#include <stdint.h>

#include "sim/client_history.h"

enum { GENERATIONS_MAX = 1024 };

struct classic_group {
    int8_t owners[GENERATIONS_MAX][HISTORY_PARTITIONS]; /* the member's number + 1; 0: not reported */
    int64_t committed[HISTORY_PARTITIONS];              /* the highest acknowledged commit */
    int32_t committed_in[HISTORY_PARTITIONS];           /* the generation of that commit */
    int64_t unsure[HISTORY_PARTITIONS]; /* the lowest one without an answer; of that newest generation */
    int32_t unsure_in[HISTORY_PARTITIONS];
    int64_t assignments; /* count */
};

#endif
