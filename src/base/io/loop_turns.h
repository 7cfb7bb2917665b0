/* For the callbacks of a loop at which threads take turns (base/io/relay.h). Only the thread that has the
 * loop calls these functions, unless they say otherwise. */
#ifndef OTTLA_BASE_IO_LOOP_TURNS_H
#define OTTLA_BASE_IO_LOOP_TURNS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/loop.h"

/* Before work that may take long. If it will, the thread leaves the loop, and another one continues with it
 * at once. In either case, pass the result to loop_return. */
uint32_t loop_hand_over_if(struct loop *l, bool is_long);

/* The number of the callback that has begun last. Numbers grow. */
uint64_t loop_latest_callback(const struct loop *l);
/* False: all callbacks with a lower number have returned. Otherwise the mail is posted when one of them does,
 * even if the loop is stopping. Later callbacks do not count: on a busy loop they may overlap without end. */
bool loop_defer(struct loop *l, uint64_t callback, struct mail *m);

/* Any thread: the time that the loop has spent in callbacks, whichever thread had it. */
int64_t loop_busy_ns(const struct loop *l);

#endif
