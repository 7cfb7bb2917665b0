/* How the controller marks a broker as slow: with a key for all brokers, so that the metadata log
 * needs no record that Apache Kafka cannot read. No client may change or see the key. Pure. */
#ifndef OTTLA_KAFKA_CONFIG_SLOW_MARK_H
#define OTTLA_KAFKA_CONFIG_SLOW_MARK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"

#define SLOW_KEY "ottla.slow." /* and the broker's id */
#define AVOID_SLOW_KEY "ottla.avoid.slow.brokers"

enum { SLOW_KEY_MAX = 32, SLOW_VALUE_MAX = 96, SLOW_EVIDENCE_TEXT = 160 }; /* bytes */

/* The numbers of both enums are stored and sent, so they are fixed. */
enum slow_state {
    SLOW_NOT,
    SLOW_AVOIDED,    /* it leads only as a last resort, and leaves the ISRs that can do without it */
    SLOW_RECOVERING, /* it may be in sync again, but does not lead yet */
};

/* What has waited. An earlier one says more about the cause. */
enum slow_cause {
    SLOW_NO_CAUSE,
    SLOW_WRITES,    /* its writes to a log directory */
    SLOW_SYNCS,     /* its flushes */
    SLOW_PROCESS,   /* its threads, for a processor */
    SLOW_FOLLOWING, /* a leader, for this follower alone */
    SLOW_LEADING,   /* it has, for most of its followers alike */
    SLOW_CAUSES
};

struct slow_evidence {
    enum slow_cause cause;
    int32_t delay_ms, usual_ms;
};

struct slow_mark {
    enum slow_state state;
    struct slow_evidence evidence; /* when it was last avoided */
    int64_t since_ms;              /* the controller's wall clock at that time */
    int32_t relapses;              /* how often it had been avoided shortly before */
};

/* Is a wait far longer than another, by an amount that clients notice? usual_ms negative: it is not known. */
static inline bool slow_is_far_above(double delay_ms, double usual_ms) {
    enum { SLOWER_TIMES = 4, NOTICED_MS = 10 };
    return usual_ms >= 0 && delay_ms >= SLOWER_TIMES * usual_ms + NOTICED_MS;
}

/* These two return their last argument. */
char *slow_key(int32_t broker, char key[SLOW_KEY_MAX]);
char *slow_mark_print(const struct slow_mark *mark, char value[SLOW_VALUE_MAX]);
/* The broker that a key marks; -1: it is another key. */
int32_t slow_broker_of(struct kstr key);
/* value NULL, or damaged: the state is SLOW_NOT. */
struct slow_mark slow_mark_parse(const char *value);

/* A clause such as "its disk took 200 ms for a write, usually under 1 ms". Returns `text`. */
char *slow_evidence_text(struct slow_evidence evidence, char text[SLOW_EVIDENCE_TEXT]);

#endif
