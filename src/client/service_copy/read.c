#include "client/service_copy/read.h"

#include "base/io/clock.h"
#include "base/java/regex.h"
#include "base/mem.h"
#include "base/sort.h"
#include "client/service_copy/catalog.h"
#include "client/service_copy/logins.h"
#include "client/service_copy/positions.h"
#include "client/service_copy/records.h"
#include "client/service_copy/renamed.h"
#include "client/service_copy/share_settings.h"
#include "client/service_copy/store.h"

struct reading {
    struct service_cluster *cluster;
    struct service_list *services;
    const struct state_table *tables[STATE_TOPICS]; /* NULL: it is missing, or refused */
    bool is_refused[STATE_TOPICS];
    struct service_names grants; /* that are lacking */
};

static void add_name(struct service_list *services, struct service_names *names, const char *name) {
    service_each(listed, names) if (!strcmp(*listed, name)) return;
    services_append(services, names, services_keep(services, kstr_of(name)));
}

static int read_table(struct reading *reading, enum state_topic_id id) {
    if (service_cluster_read(reading->cluster, id, &reading->tables[id], &reading->is_refused[id]))
        return ADMIN_FAILED;

    if (reading->is_refused[id])
        add_name(reading->services, &reading->grants,
                 service_cluster_grant(reading->cluster, id, SERVICE_READS));
    return 0;
}

static void add_lacking_grants(struct reading *reading) {
    if (!reading->grants.n) return;

    const char *commands = reading->grants.at[0];
    for (int i = 1; i < reading->grants.n; i++)
        commands = services_printf(reading->services, "%s; %s", commands, reading->grants.at[i]);
    services_add_missing(
        reading->services, MISSING_UNREAD, "topics",
        services_printf(reading->services,
                        "connectors, continuous queries and alert rules are not copied, if the "
                        "source has any: that takes a rule that names their topics. There, run: %s",
                        commands));
}

/* ---- the topics of connectors ---- */

static void add_topic(struct reading *reading, struct service_copy *connector, const char *name) {
    if (service_cluster_topic(reading->cluster, name) &&
        service_cluster_is_application_topic(reading->cluster, name))
        add_name(reading->services, &connector->topics, name);
}

static void add_topics_with_prefix(struct reading *reading, struct service_copy *connector,
                                   const char *prefix) {
    service_each(topic, &reading->cluster->topics) if (!strncmp(topic->name, prefix, strlen(prefix)) &&
                                                       service_cluster_is_application_topic(reading->cluster,
                                                                                            topic->name))
        services_append(reading->services, &connector->topics,
                        services_keep(reading->services, kstr_of(topic->name)));
}

static void find_topics_of_sink(struct reading *reading, struct service_copy *sink) {
    const char *list = service_setting(sink, "topics") ?: "",
               *pattern = service_setting(sink, "topics.regex");
    while (*(list += strspn(list, ", \t"))) {
        struct kstr name = {list, (int32_t)strcspn(list, ", \t")};
        add_topic(reading, sink, services_keep(reading->services, name));
        list += name.len;
    }

    struct regex *regex = NULL;
    if (!pattern || regex_compile(pattern, strlen(pattern), &regex, NULL)) return;
    service_each(topic, &reading->cluster->topics) if (regex_matches(regex, topic->name, strlen(topic->name)))
        add_topic(reading, sink, topic->name);
    regex_free(regex);
}

/* Workers note each topic that a connector has used: status-topic-TOPIC:connector-NAME. */
static void add_noted_topics(struct reading *reading, const struct state_table *statuses) {
    static const char separator[] = ":connector-";
    hashmap_each (const struct state_entry, entry, &statuses->entries) {
        const char *topic = state_entry_name(entry, "status-topic-");
        const char *end = topic ? strstr(topic, separator) : NULL;
        struct service_copy *source =
            end ? services_find(reading->services, SERVICE_CONNECTOR, end + strlen(separator)) : NULL;
        if (source && !source->is_sink)
            add_topic(reading, source,
                      services_keep(reading->services, (struct kstr){topic, (int32_t)(end - topic)}));
    }
}

/* The note comes a moment after the first records, and a user can delete it. If the settings do not name the
 * topics either, then the position may count records in any topic. */
static void guess_topics_of_source(struct reading *reading, struct service_copy *source) {
    bool may_route = service_setting(source, "transforms");
    const char *topic = service_setting(source, "topic"), *prefix = service_setting(source, "topic.prefix");

    if (topic && !may_route)
        add_topic(reading, source, topic);
    else if (prefix && !may_route)
        add_topics_with_prefix(reading, source, prefix);
    else if (source->source_offsets.n)
        add_topics_with_prefix(reading, source, "");
}

/* A copy has no notes, and `cluster resume` must name the input. */
static void add_input_of_scheduler(struct reading *reading, struct service_copy *scheduler) {
    const char *input = service_setting(scheduler, "input.topic");
    char *name =
        input && *input ? xstrdup(input) : xasprintf("%s.later", service_setting(scheduler, "topic") ?: "");
    add_topic(reading, scheduler, services_keep(reading->services, kstr_of(name)));
    free(name);
}

static void find_topics_of_connectors(struct reading *reading) {
    const struct state_table *statuses = reading->tables[STATE_CONNECT_STATUSES];
    if (statuses) add_noted_topics(reading, statuses);
    source_offsets_load(reading->services, reading->tables[STATE_CONNECT_OFFSETS]);

    service_each(connector, reading->services) {
        if (connector->kind != SERVICE_CONNECTOR) continue;

        if (connector->is_sink)
            find_topics_of_sink(reading, connector);
        else if (!connector->topics.n)
            guess_topics_of_source(reading, connector);
        if (service_is_scheduler(connector)) add_input_of_scheduler(reading, connector);
        sort_values(connector->topics.at, connector->topics.n);

        for (int i = 0; reading->cluster->has_noted_names && i < CONNECT_TOPICS; i++)
            add_name(reading->services, &connector->state_topics, reading->cluster->connect_topics[i]);
        connector->has_lost_position |= !connector->is_sink && reading->is_refused[STATE_CONNECT_OFFSETS];
    }
}

/* ---- definitions ---- */

static bool has_ended(struct service_list *services, const struct state_entry *silence) {
    int64_t until_ms;
    return jvalue_integer(jvalue_get(services_parse_json(services, silence->value), "until"), 1,
                          clock_wall_ms(), &until_ms);
}

/* The other records of the topic say what this cluster's receivers were notified of
 * (services/alerts/book.h). */
static void load_alerts(struct service_list *services, const struct state_table *table) {
    hashmap_each (const struct state_entry, entry, &table->entries) {
        bool is_silence = state_entry_name(entry, "silence/");
        if (is_silence ? has_ended(services, entry) : !state_entry_name(entry, "rule/")) continue;

        const char *value = services_keep(services, entry->value);
        services_add(services, SERVICE_ALERT, services_keep(services, entry->key))->text = value;
    }
}

/* A refusal gets a note of its own, because it does not keep the other services from being copied or
 * resumed. */
static int read_catalog(struct reading *reading) {
    const struct state_table *table;
    bool is_refused;
    if (service_cluster_read(reading->cluster, STATE_CATALOG, &table, &is_refused)) return ADMIN_FAILED;
    if (table) catalog_copies_load(reading->services, reading->cluster, table);
    if (!is_refused) return 0;

    services_add_missing(reading->services, MISSING_UNREAD, "catalog",
                         services_printf(reading->services,
                                         "views and declared columns are not copied. At the source, run: "
                                         "ottla acl add %s read topic " SQL_CATALOG_TOPIC,
                                         reading->cluster->user));
    return 0;
}

static int read_definitions(struct reading *reading, bool with_positions) {
    struct service_list *services = reading->services;
    const struct state_table *const *tables = reading->tables;
    if (reading->cluster->are_notes_unread) return ADMIN_FAILED;
    if (read_table(reading, STATE_CONNECT_CONFIGS) || read_table(reading, STATE_QUERIES) ||
        read_table(reading, STATE_ALERTS) || read_catalog(reading))
        return ADMIN_FAILED;

    if (tables[STATE_CONNECT_CONFIGS]) connectors_load(services, tables[STATE_CONNECT_CONFIGS], NULL);
    if (tables[STATE_QUERIES]) queries_load(services, tables[STATE_QUERIES], NULL);
    if (tables[STATE_ALERTS]) load_alerts(services, tables[STATE_ALERTS]);
    services_sort(services);

    /* A user who lacks one of the connectors' three topics hears of all that it lacks. */
    bool has_sources = reading->is_refused[STATE_CONNECT_CONFIGS];
    service_each(service, services) has_sources |= service->kind == SERVICE_CONNECTOR && !service->is_sink;
    if (has_sources && (read_table(reading, STATE_CONNECT_STATUSES) ||
                        (with_positions && read_table(reading, STATE_CONNECT_OFFSETS))))
        return ADMIN_FAILED;

    find_topics_of_connectors(reading);
    return 0;
}

/* ---- the store ---- */

/* A standby's own record of a service is older than what its link has stored. */
static bool is_outdated(const struct reading *reading, const struct service_copy *own,
                        const struct service_copy *stored) {
    if (own->kind == SERVICE_DEFINITION) return catalog_copy_is_newer(stored, own->text);
    if (own->kind == SERVICE_SHARE || own->kind == SERVICE_ALERT || own->kind == SERVICE_MISSING)
        return false;

    const struct state_table *table =
        reading->tables[own->kind == SERVICE_QUERY ? STATE_QUERIES : STATE_CONNECT_CONFIGS];
    return table->is_mirror || own->hold.is_mirrored ||
           (own->hold.is_held && !strcmp(own->origin, stored->origin));
}

static void add_stored(struct reading *reading, unsigned parts) {
    struct service_list *services = reading->services, own = *services;
    services->at = NULL;
    services->n = services->cap = 0;
    service_store_load(services, reading->tables[STATE_SERVICES], NULL);

    struct service_list stored = *services; /* these two copies only lend their arrays */
    services->at = NULL;
    services->n = services->cap = 0;
    service_each(service, &stored) {
        struct service_copy *same = services_find(&own, service->kind, service->name);
        if (service->kind == SERVICE_SHARE && !(parts & SERVICES_SHARES)) continue;
        if (service->kind == SERVICE_MISSING && !strcmp(service->name, MISSING_NO_SERVICE)) continue;

        /* A share group's own position on a standby is one that a reversal has left. */
        if (!same)
            vec_push(services, *service);
        else if (service->kind == SERVICE_SHARE || is_outdated(reading, same, service))
            *same = *service;
    }
    service_each(service, &own) vec_push(services, *service);
    vec_free(&own);
    vec_free(&stored);
}

/* ---- all ---- */

int services_read(struct service_cluster *cluster, unsigned parts, struct service_list *services) {
    ASSERT(!services->n);
    struct reading reading = {cluster, services};
    bool with_positions = parts & SERVICES_POSITIONS;

    int status = service_cluster_survey(cluster);
    if (!status && parts & SERVICES_DEFINITIONS) status = read_definitions(&reading, with_positions);
    if (!status && (with_positions || parts & SERVICES_STORED)) status = read_table(&reading, STATE_SERVICES);
    if (!status && with_positions) status = positions_read(cluster, services);
    if (!status && parts & SERVICES_SHARES) status = shares_read(cluster, services);
    if (!status && parts & SERVICES_SHARES) status = share_settings_read(cluster, services);
    if (!status && parts & SERVICES_UNCOPIED) status = logins_list(cluster, services);
    if (!status && parts & SERVICES_QUOTAS) status = quotas_list(cluster, services);
    if (!status && (with_positions || parts & SERVICES_UNCOPIED))
        status = tokens_read(cluster, reading.tables[STATE_QUERIES], parts & SERVICES_UNCOPIED, services);
    if (status) return status;

    service_each(service, services) if (service->kind == SERVICE_QUERY) service->is_signed |=
        service_store_is_signed(reading.tables[STATE_SERVICES], service);
    add_lacking_grants(&reading);
    if (parts & SERVICES_STORED && reading.tables[STATE_SERVICES])
        renamed_warn_of_others(cluster, reading.tables[STATE_SERVICES]);
    services_sort(services);

    if (parts & SERVICES_STORED) add_stored(&reading, parts);
    services_sort(services);
    return 0;
}
