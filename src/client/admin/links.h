/* The links of a cluster, for the commands, the console and the alerts: DescribeLinks, AlterLink, and their
 * answers as JSON. kafka/link/verbs.h says what the fields mean. All memory is from the admin's arena. Texts
 * hold what a node has sent. */
#ifndef OTTLA_CLIENT_ADMIN_LINKS_H
#define OTTLA_CLIENT_ADMIN_LINKS_H

#include "api/alter_link.h"
#include "api/describe_links.h"
#include "client/admin/admin.h"
#include "kafka/link/verbs.h"

struct json;

/* ---- requests ---- */

/* Asks for one link, or for all (name NULL). Links come sorted by name, and so do their topics and
 * partitions. Only a single link comes with the ACLs that it does not copy. Reports no failure. Returns 0
 * with an answer, which may have an error code; OE_UNSUPPORTED if the broker knows no links, being Apache
 * Kafka or an older ottla; or another error of client_do. */
int links_ask(struct admin *a, const char *name, bool with_partitions,
              struct describe_links_response *answer);

/* Starts a request with nothing given but the verb. It takes the admin's timeout. */
void link_request_init(struct admin *a, enum link_verb verb, const char *name,
                       struct alter_link_request *request);
/* Sends it, and returns as links_ask does. An error in the answer is final: the broker has tried for as long
 * as the request allows. The answer's topics are sorted by name. */
int link_alter(struct admin *a, const struct alter_link_request *request, struct alter_link_response *answer);

/* "create", "failover", … */
const char *link_verb_name(enum link_verb verb);

/* ---- a link at a glance ---- */

struct link_summary {
    int32_t mirrors;    /* topics that take no records but the source's; the stopped ones included */
    int32_t stopped;    /* mirrors that wait for a decision */
    int32_t left_alone; /* topics of the source that are not copied, though the link names them */
    int32_t ended;      /* former mirrors */

    /* Over all mirrors: the sum of the lags in records, and the longest lag in ms. -1: the lag of one mirror
     * is unknown, or there is no mirror. */
    int64_t lag_records, lag_ms;
    int64_t lost_records; /* records that the source deleted before they were copied */
};

struct link_summary link_summarize(const struct describe_links_response_link *link);

/* ---- JSON ---- */

/* One object, as docs/reference/copies/links.md shows it. What is not known is null. Offsets are strings. */
void link_json(const struct describe_links_response_link *link, struct json *j);
/* One object: what a verb did or, with validateOnly or needsForce, would do. */
void link_outcome_json(const struct alter_link_request *request, const struct alter_link_response *answer,
                       struct json *j);

#endif
