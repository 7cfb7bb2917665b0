#include "kafka/config/slow_mark.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/number.h"

char *slow_key(int32_t broker, char key[SLOW_KEY_MAX]) {
    snprintf(key, SLOW_KEY_MAX, SLOW_KEY "%d", broker);
    return key;
}

int32_t slow_broker_of(struct kstr key) {
    enum { PREFIX = sizeof SLOW_KEY - 1 };
    int64_t id;
    if (key.len <= PREFIX || memcmp(key.s, SLOW_KEY, PREFIX) != 0) return -1;
    if (number_parse((struct kstr){key.s + PREFIX, key.len - PREFIX}, 0, INT32_MAX, &id)) return -1;

    char usual[SLOW_KEY_MAX];
    return kstr_is(key, slow_key((int32_t)id, usual)) ? (int32_t)id : -1;
}

char *slow_mark_print(const struct slow_mark *mark, char value[SLOW_VALUE_MAX]) {
    const struct slow_evidence *e = &mark->evidence;
    snprintf(value, SLOW_VALUE_MAX, "%d,%d,%d,%d,%" PRId64 ",%d", (int)mark->state, (int)e->cause,
             e->delay_ms, e->usual_ms, mark->since_ms, mark->relapses);
    return value;
}

struct slow_mark slow_mark_parse(const char *value) {
    enum { FIELDS = 6 };
    struct slow_mark mark = {0};
    int state, cause;
    int found = value
                    ? sscanf(value, "%9d,%9d,%9d,%9d,%18" SCNd64 ",%9d", &state, &cause,
                             &mark.evidence.delay_ms, &mark.evidence.usual_ms, &mark.since_ms, &mark.relapses)
                    : 0;
    if (found != FIELDS || state < SLOW_AVOIDED || state > SLOW_RECOVERING || mark.relapses < 0)
        return (struct slow_mark){0};

    mark.state = (enum slow_state)state;
    mark.evidence.cause = cause > 0 && cause < SLOW_CAUSES ? (enum slow_cause)cause : SLOW_NO_CAUSE;
    return mark;
}

char *slow_evidence_text(struct slow_evidence evidence, char text[SLOW_EVIDENCE_TEXT]) {
    static const struct {
        const char *before, *after;
    } words[SLOW_CAUSES] = {
        [SLOW_NO_CAUSE] = {"it caused waits of", ""},
        [SLOW_WRITES] = {"its disk took", " for a write"},
        [SLOW_SYNCS] = {"its disk took", " for a flush"},
        [SLOW_PROCESS] = {"its process waited", " for a processor"},
        [SLOW_FOLLOWING] = {"a leader waited", " for it to confirm records"},
        [SLOW_LEADING] = {"its network is suspect, because it waited", " for most of its followers alike"},
    };
    int cause = evidence.cause > 0 && evidence.cause < SLOW_CAUSES ? (int)evidence.cause : SLOW_NO_CAUSE;
    int32_t usual_ms = evidence.usual_ms > 0 ? evidence.usual_ms : 1;

    snprintf(text, SLOW_EVIDENCE_TEXT, "%s %d ms%s, usually %s%d ms", words[cause].before, evidence.delay_ms,
             words[cause].after, evidence.usual_ms > 0 ? "" : "under ", usual_ms);
    return text;
}
