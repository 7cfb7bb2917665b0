/* The rules about a broker that is unlike the others. See checks.h. */
#include <stdlib.h>

#include "services/health/rules/checks.h"
#include "services/health/rules/judge.h"

void check_clock_skew(struct evaluation *e) {
    for (const struct seen_broker *b = e->survey->brokers; b < e->survey->brokers + e->survey->brokers_n;
         b++) {
        struct subject subject = {.labels[LABEL_NODE] = make_text(e, "%d", b->id)};
        if (!b->has_clock && evaluation_is_firing(e, &subject)) evaluation_mark_node_unknown(e, b->id);
        if (llabs(b->clock_skew_ms) <= e->values->threshold * 1000) continue;

        evaluation_fire(e, &subject,
                        make_text(e, "the clock of broker %d is %s %s the other brokers'", b->id,
                                  duration_text(e, llabs(b->clock_skew_ms)),
                                  b->clock_skew_ms > 0 ? "ahead of" : "behind"),
                        b->clock_skew_ms > 0 ? "it deletes records early, and takes valid tokens for expired"
                                             : "it may refuse records for timestamps that seem to lie ahead",
                        NULL);
    }
}

void check_odd_settings(struct evaluation *e) {
    for (const struct seen_broker *b = e->survey->brokers; b < e->survey->brokers + e->survey->brokers_n;
         b++) {
        struct subject subject = {.labels[LABEL_NODE] = make_text(e, "%d", b->id)};
        if (!b->up && evaluation_is_firing(e, &subject)) evaluation_mark_node_unknown(e, b->id);
        if (!b->odd_settings) continue;

        evaluation_fire(e, &subject, make_text(e, "broker %d has other settings than its peers", b->id),
                        make_text(e, "it differs in %s", b->odd_settings), NULL);
    }
}
