#include "services/sql/session/alarm.h"

#include "base/err.h"
#include "base/io/clock.h"

void sql_alarm_init(struct sql_alarm *alarm, atomic_bool *flag) {
    *alarm = (struct sql_alarm){.flag = flag, .due_ns = INT64_MAX, .wakes_ns = INT64_MAX};
    mutex_init(&alarm->lock);
    cond_init(&alarm->changed);
}

void sql_alarm_free(struct sql_alarm *alarm) {
    mutex_lock(&alarm->lock);
    alarm->is_closing = true;
    cond_signal(&alarm->changed);
    mutex_unlock(&alarm->lock);

    if (alarm->is_started) thread_join(&alarm->thread);
    cond_destroy(&alarm->changed);
    mutex_destroy(&alarm->lock);
}

static void *watch_clock(void *argument) {
    struct sql_alarm *alarm = argument;

    mutex_lock(&alarm->lock);
    while (!alarm->is_closing) {
        if (alarm->due_ns <= clock_mono_ns()) {
            alarm->due_ns = INT64_MAX;
            alarm->has_rung = true;
            atomic_store(alarm->flag, true);
        }

        alarm->wakes_ns = alarm->due_ns;
        if (alarm->wakes_ns == INT64_MAX)
            cond_wait(&alarm->changed, &alarm->lock);
        else
            cond_wait_until(&alarm->changed, &alarm->lock, alarm->wakes_ns);
    }
    mutex_unlock(&alarm->lock);
    return NULL;
}

int sql_alarm_set(struct sql_alarm *alarm, int64_t after_ms) {
    if (!alarm->is_started && thread_start(&alarm->thread, "sql-timeout", 0, watch_clock, alarm))
        return OE_LIMIT;
    alarm->is_started = true;

    /* The thread mostly still sleeps for an earlier statement, so that short statements wake nobody. */
    mutex_lock(&alarm->lock);
    alarm->due_ns = clock_mono_ns() + after_ms * 1000000;
    if (alarm->due_ns < alarm->wakes_ns) cond_signal(&alarm->changed);
    mutex_unlock(&alarm->lock);
    return 0;
}

bool sql_alarm_clear(struct sql_alarm *alarm) {
    mutex_lock(&alarm->lock);
    bool has_rung = alarm->has_rung;
    alarm->has_rung = false;
    alarm->due_ns = INT64_MAX;
    mutex_unlock(&alarm->lock);
    return has_rung;
}
