/* Which replicas should lead, by the cluster's maintenance, slow brokers and preferred racks
 * (kafka/config/leadership.h). Only brokers of ottla tell, and only a client that may describe the cluster.
 * While nothing is known, the first replica counts as the preferred one, as in Apache Kafka. All memory is
 * from the admin's arena. */
#ifndef OTTLA_CLIENT_ADMIN_LEADERSHIP_H
#define OTTLA_CLIENT_ADMIN_LEADERSHIP_H

#include "api/describe_causes.h"
#include "client/admin/admin.h"
#include "kafka/config/slow_mark.h"

typedef struct describe_causes_response_leadership leadership;

struct leadership_answer {
    leadership told; /* with the racks */
    int32_t node;    /* that has told it */
    bool is_denied;  /* by the ACLs */
};

/* Asks one broker, or any if node is -1. handover_of: a broker, or -1. Reports nothing; returns is_known. */
bool leadership_try_node(struct admin *a, int32_t node, int32_t handover_of,
                         struct leadership_answer *answer);
/* The same, but asks one broker after the other until one tells. */
bool leadership_try(struct admin *a, int32_t handover_of, struct leadership_answer *answer);

/* When the broker's maintenance began, in milliseconds since 1970; -1: it is not in maintenance. */
int64_t leadership_maintenance_ms(const leadership *l, int32_t broker);
struct slow_mark leadership_slow_mark(const leadership *l, int32_t broker);
/* The racks that the topic prefers; null or empty: none. */
struct kstr leadership_racks(const leadership *l, struct kstr topic);
/* As leader_rank. */
int32_t leadership_rank(const leadership *l, struct kstr racks, int32_t broker);
/* The replica that should lead a partition with these replicas; -1 if n is 0. */
int32_t leadership_preferred(const leadership *l, struct kstr racks, const int32_t *replicas, int32_t n);

#endif
