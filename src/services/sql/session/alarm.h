/* Sets a flag at a given time, for statement_timeout. Its thread starts with the first time that is set. */
#ifndef OTTLA_SERVICES_SQL_SESSION_ALARM_H
#define OTTLA_SERVICES_SQL_SESSION_ALARM_H

#include <stdatomic.h>

#include "base/io/thread.h"

struct sql_alarm {
    struct mutex lock;
    struct cond changed;
    struct thread thread;
    atomic_bool *flag;
    int64_t due_ns, wakes_ns; /* in clock_mono_ns; INT64_MAX: never */
    bool is_started, is_closing, has_rung;
};

void sql_alarm_init(struct sql_alarm *alarm, atomic_bool *flag);
void sql_alarm_free(struct sql_alarm *alarm);
/* 0, or OE_LIMIT: there is no thread. */
int sql_alarm_set(struct sql_alarm *alarm, int64_t after_ms);
/* Returns whether it has set the flag since sql_alarm_set. */
bool sql_alarm_clear(struct sql_alarm *alarm);

#endif
