/* The facts about services: connectors with their positions, continuous queries, and the rules and silences
 * of alerts. They are read as a copy carries them (client/service_copy/service.h), so what a copy changes on
 * purpose does not count: the pause, the ids, and the secrets that it leaves out. A standby has those that
 * wait in its store. The positions of sinks and queries are their groups' commits, which groups.c
 * compares. */
#include "base/prefix.h"
#include "client/compare/comparison.h"
#include "client/service_copy/read.h"

#define POSITION ", position"

struct service_reading {
    struct cluster_comparison *comparison;
    int side;
    struct service_list list;
};

static uint64_t digest_pairs(const struct facts *facts, uint64_t digest, const struct service_pairs *pairs) {
    service_each(pair, pairs) {
        digest = facts_digest(facts, digest, pair->name, kstr_of(pair->name).len);
        digest = facts_digest(facts, digest, pair->value, kstr_of(pair->value).len);
    }
    return digest;
}

static const char *name_fact(struct service_reading *reading, const struct service_copy *service,
                             const char *aspect) {
    return services_printf(&reading->list, "%s %s%s", service_kind_name(service->kind), service->name,
                           aspect);
}

static void add_service_fact(struct service_reading *reading, const struct service_copy *service,
                             const char *aspect, struct fact_reading fact) {
    fact.subject = (struct compare_subject){COMPARE_SERVICES, NULL, -1, name_fact(reading, service, aspect)};
    fact.is_linked = reading->comparison->links.is_running;
    comparison_add_fact(reading->comparison, reading->side, &fact);
}

/* Settings, SQL and positions may quote data or secrets, so only their digests are kept. */
static void add_service(struct service_reading *reading, const struct service_copy *service) {
    const struct facts *facts = &reading->comparison->facts;
    bool can_run = service->kind == SERVICE_CONNECTOR || service->kind == SERVICE_QUERY;
    const char *state = can_run ? service_state_name(service->state) : "";
    uint64_t digest = facts_digest(facts, 0, state, (int64_t)strlen(state));
    digest = facts_digest(facts, digest, service->text, (int64_t)strlen(service->text));
    digest = digest_pairs(facts, digest, &service->settings);
    add_service_fact(reading, service, "",
                     (struct fact_reading){.text = state, .digest = digest, .hidden = "the definition"});

    /* The reader drops a position that has a password in it. */
    bool is_source = service->kind == SERVICE_CONNECTOR && !service->is_sink;
    if (is_source && service->has_lost_position && !service->is_stored)
        comparison_add_unchecked(
            reading->comparison,
            &(struct compare_subject){COMPARE_SERVICES, NULL, -1, name_fact(reading, service, POSITION)},
            reading->side, "it is hidden from this user, or holds a password");
    if (service->source_offsets.n)
        add_service_fact(reading, service, POSITION,
                         (struct fact_reading){.text = "",
                                               .digest = digest_pairs(facts, 0, &service->source_offsets),
                                               .hidden = "its value",
                                               .kind = FACT_POSITION});
}

static void read_services_of(struct cluster_comparison *comparison, int side) {
    struct service_cluster *cluster = &comparison->services[side];
    struct service_reading reading = {comparison, side};
    services_init(&reading.list);
    if (services_read(cluster, SERVICES_DEFINITIONS | SERVICES_POSITIONS | SERVICES_STORED, &reading.list))
        comparison_add_unchecked(comparison, COMPARE_WHOLE(COMPARE_SERVICES), side, "%s",
                                 cluster->problem.text);

    service_each(service, &reading.list) {
        if (service->kind != SERVICE_MISSING && service->kind != SERVICE_SHARE)
            add_service(&reading, service);

        /* A stored one records what a link could not read at its source, which shows as a difference. */
        bool is_unread =
            service->kind == SERVICE_MISSING && kstr_begins_with(kstr_of(service->name), MISSING_UNREAD);
        if (is_unread && !service->is_stored)
            comparison_add_unchecked(
                comparison, COMPARE_WHOLE(COMPARE_SERVICES), side,
                "this user may not read all of their state: that takes Read on the prefix "
                "'__ottla_*' and on the connectors' topics, and Describe on their groups");
    }
    services_free(&reading.list);
}

void compare_read_services(struct cluster_comparison *comparison) {
    for (int side = 0; side < COMPARE_SIDES; side++) read_services_of(comparison, side);
}
