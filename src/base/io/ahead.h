/* How far tests have moved time forward (node/server/lifecycle/advance.h). The wall clock goes with it
 * (clock_wall_ms), and so do the sessions, transactions and locks of clients, whose time is clock_mono_ms() +
 * clock_ahead_ms(). Timeouts of connections, requests and other nodes use plain clock_mono_ms(). */
#ifndef OTTLA_BASE_IO_AHEAD_H
#define OTTLA_BASE_IO_AHEAD_H

#include <stdint.h>

/* Any thread. 0, unless a test has moved it. The wall clock may have returned since. */
int64_t clock_ahead_ms(void);
int64_t clock_wall_ahead_ms(void);
void clock_advance(int64_t ms);
/* The wall clock shows the real time again: the next test's clients have no other. */
void clock_return(void);

/* From now on clock_sleep_ms moves clock_mono_ms forward instead of waiting. Only for a process with one
 * thread that has deadlines. */
void clock_skip_pauses(void);

#endif
