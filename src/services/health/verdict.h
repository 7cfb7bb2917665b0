/* Turns the alerts of an inspection into findings: the worst cause first, and its effects under it. It judges
 * nothing itself. Pure. All memory is from the arena of the board's admin. */
#ifndef OTTLA_SERVICES_HEALTH_VERDICT_H
#define OTTLA_SERVICES_HEALTH_VERDICT_H

#include "client/diagnosis/finding.h"
#include "services/health/inspection.h"

struct verdict {
    struct finding *findings;
    /* The alert of each finding; NULL: the finding says what could not be checked. */
    const struct alert **alerts;
    int32_t n;
    bool allows_restart; /* nodes, quorum and replicas are well, so another node may be stopped */
};

/* 0 or ADMIN_FAILED. The verdict borrows from the arena only, so it outlives the inspection. */
int verdict_of(const struct inspection *in, struct verdict *out);

/* The node in the alert's labels; -1: none. */
int32_t alert_node(const struct alert *alert);
/* A sink reads in the group connect-NAME. Either name may be NULL. */
bool is_group_of_sink(const char *group, const char *connector);

#endif
