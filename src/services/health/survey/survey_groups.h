/* Shared by the files survey_group*.c. */
#ifndef OTTLA_SERVICES_HEALTH_SURVEY_SURVEY_GROUPS_H
#define OTTLA_SERVICES_HEALTH_SURVEY_SURVEY_GROUPS_H

#include "api/describe_causes.h"
#include "api/list_groups.h"
#include "client/diagnosis/lag.h"
#include "services/health/rules/label.h"
#include "services/health/survey/survey.h"

struct group_survey {
    struct surveyor *s;
    struct admin *a;
    struct survey *out;
    const struct group_choice *choice;
    int cap, churns_cap;   /* capacities of out->readers and out->churns */
    bool drops_uneventful; /* set while it judges dormant groups of which there are many */
    /* What a single survey has spent on those: */
    int dormant_readers;
    int64_t dormant_ms;
    /* One response for each broker; NULL: no group has needed them yet. */
    struct describe_causes_response *events;
};

void group_survey_add(struct group_survey *g, struct seen_reader r);
/* Fills in `r` from the partitions of its topic, the first of which is at `first` in the lag's view. */
void group_survey_explain(struct group_survey *g, struct group_lag lag, int32_t first, struct seen_reader *r);

/* A coordinator's events about groups. false: it has not answered, and *events has none. */
bool group_survey_ask_events(struct group_survey *g, int32_t node, struct describe_causes_response *events);
/* Adds what only those tell. groups: at least all that have members. false: the arena is full. */
bool group_survey_add_events(struct group_survey *g, const struct describe_causes_response *events,
                             const struct list_groups_response_listed_group *groups, int32_t n);

/* At the start of a survey: forgets the groups that are no longer active, and adds those with alerts. */
void group_survey_renew_active(struct group_survey *g);
/* Reorders a coordinator's groups, and returns how many are active. */
int32_t group_survey_put_active_first(struct group_survey *g,
                                      struct list_groups_response_listed_group *groups, int32_t n,
                                      const struct describe_causes_response *events);
/* A group that has been judged becomes or stays active if it is in use. */
void group_survey_note_activity(struct group_survey *g, const char *label, const struct group_lag *lag);
/* Are one coordinator's dormant groups too many to be judged like the active ones? */
bool group_survey_are_many(const struct group_survey *g, int32_t dormant);
/* Keeps those whose turn it is in this survey, and returns how many that are. */
int32_t group_survey_keep_turn(const struct group_survey *g,
                               struct list_groups_response_listed_group *dormant, int32_t n);
/* Would no rule report this dormant group, unless the cluster has refused its consumers? */
bool group_survey_is_uneventful(const struct group_survey *g, const char *label, const struct group_lag *lag);

/* For a coordinator that cannot report the progress of many groups at once. Reorders `groups`. */
void group_survey_ask_offsets(struct group_survey *g, int32_t node,
                              struct list_groups_response_listed_group *groups, int32_t n);
/* After that, once for all such coordinators. */
void group_survey_examine_suspects(struct group_survey *g);

#endif
