/* Moves of replicas (client/admin/moves/moves.h) in a terminal. For `ottla reassign` and `ottla cluster
 * decommission`. */
#ifndef OTTLA_CLI_MANAGE_MOVES_H
#define OTTLA_CLI_MANAGE_MOVES_H

#include "cli/admin.h"
#include "client/admin/moves/moves.h"

/* Prints a line for each in the form that move_parse takes, or JSON. */
void moves_show(const struct cli *c, const struct move_to *v, int32_t n);

/* Parses "topic:0=1,2", or without replicas "topic:0". Borrows the text. 0 or an exit status. */
int move_parse(struct admin *a, const char *text, bool replicas, struct move_to *to);
/* Waits until these moves have ended, and shows the progress on a terminal. n -1: all moves that are in
 * progress. Says so if a broker that is down blocks them. *moved: how many partitions it waited for. 0 or an
 * exit status. */
int moves_watch(struct admin *a, const struct move_to *v, int n, int32_t *moved);
/* moves_begin, then moves_watch. At the end, the limits are again what they were before. */
int moves_run(struct admin *a, const struct move_to *v, int n, bool same_factor, int64_t bytes,
              int32_t *moved);

#endif
