/* The sentences about a symptom. They live as long as the evaluation. Pure. */
#ifndef OTTLA_SERVICES_HEALTH_RULES_SYMPTOM_WORDS_H
#define OTTLA_SERVICES_HEALTH_RULES_SYMPTOM_WORDS_H

#include "services/health/rules/judge.h"

/* Names the clients, what has happened to them, for how long, and the change before it. */
const char *symptom_evidence(struct evaluation *e, const struct seen_symptom *s);
/* "; 30 s ago, the topic was deleted", or nothing: the change that explains such errors of this topic. */
const char *symptom_change_behind(struct evaluation *e, const char *topic, enum error_class class);
/* As the advice of checks.h. NULL: that of the rule. */
const char *symptom_advice(struct evaluation *e, const struct seen_symptom *s);

#endif
