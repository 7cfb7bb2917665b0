/* Shared by survey_groups.c, survey_groups_kafka.c and survey_group_events.c. */
#ifndef OTTLA_SERVICES_HEALTH_SURVEY_SURVEY_GROUPS_H
#define OTTLA_SERVICES_HEALTH_SURVEY_SURVEY_GROUPS_H

#include "api/list_groups.h"
#include "client/diagnosis/lag.h"
#include "services/health/rules/label.h"
#include "services/health/survey/survey.h"

struct group_survey {
    struct surveyor *s;
    struct admin *a;
    struct survey *out;
    const struct group_choice *choice;
    int cap; /* capacity of out->readers */
    /* One response for each broker; NULL: no group has needed them yet. */
    struct describe_causes_response *events;
};

void group_survey_add(struct group_survey *g, struct seen_reader r);
/* Fills in `r` from the partitions of its topic, the first of which is at `first` in the lag's view. */
void group_survey_explain(struct group_survey *g, struct group_lag lag, int32_t first, struct seen_reader *r);

/* Adds what only a coordinator's events tell of its groups. false: it has not answered. */
bool group_survey_ask_events(struct group_survey *g, int32_t node,
                             const struct list_groups_response_listed_group *groups, int32_t n);

/* For a coordinator that cannot report the progress of many groups at once. Reorders `groups`. */
void group_survey_ask_offsets(struct group_survey *g, int32_t node,
                              struct list_groups_response_listed_group *groups, int32_t n);
/* After that, once for all such coordinators. */
void group_survey_examine_suspects(struct group_survey *g);

#endif
