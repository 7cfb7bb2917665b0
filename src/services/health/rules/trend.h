/* A subject's value over a rule's window, for the rules that judge where it is heading. Pure. */
#ifndef OTTLA_SERVICES_HEALTH_RULES_TREND_H
#define OTTLA_SERVICES_HEALTH_RULES_TREND_H

#include "services/health/rules/judge.h"

enum { TREND_MARKS = 5 };

/* Marks that are a quarter of the rule's window apart, the oldest first. */
struct trend {
    int n;
    struct mark {
        int64_t at_ms, value;
    } marks[TREND_MARKS];
};

/* Notes the value. Returns the subject's trend if it covers the window by now, otherwise NULL. */
const struct trend *trend_follow(struct evaluation *e, const struct subject *s, int64_t value);
/* Has the value risen throughout the window? t may be NULL. */
bool trend_keeps_rising(struct evaluation *e, const struct subject *s, const struct trend *t, int64_t value);

#endif
