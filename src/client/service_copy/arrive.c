#include "client/service_copy/arrive.h"

#include <strings.h>

#include <stdio.h>

#include "api/describe_links.h"
#include "base/prefix.h"
#include "client/admin/send.h"
#include "client/service_copy/catalog.h"
#include "client/service_copy/hold.h"
#include "client/service_copy/missing.h"
#include "client/service_copy/positions.h"
#include "client/service_copy/read.h"
#include "client/service_copy/records.h"
#include "client/service_copy/renamed.h"
#include "client/service_copy/share_settings.h"
#include "client/service_copy/store.h"
#include "client/state/catalog_rights.h"
#include "client/text/words.h"
#include "kafka/link/state.h"

/* One call of services_arrive. */
struct landing {
    struct arrival *arrival;
    struct service_cluster *cluster;
    struct service_list *services;
    struct service_list own;
    struct service_ends ends;
    const char *lacking_secrets;     /* the secrets that the arriving service lacks; NULL: none */
    int8_t may_change[STATE_TOPICS]; /* 0: not asked yet; -1: no */
};

/* ---- what stands in the way ---- */

/* Returns a status. */
static int check_right(struct landing *landing, enum state_topic_id id, bool *is_allowed) {
    struct service_cluster *cluster = landing->cluster;
    if (!landing->may_change[id]) {
        const char *name = cluster->tables[id].topic.name;
        int32_t needed = SERVICE_CHANGES | (service_cluster_topic(cluster, name) ? 0 : 1 << ACL_CREATE);
        struct service_rights rights;
        if (service_cluster_ask_rights(cluster, name, &rights)) return ADMIN_FAILED;
        landing->may_change[id] = (rights.operations & needed) == needed ? 1 : -1;
    }

    *is_allowed = landing->may_change[id] > 0;
    return 0;
}

static bool needs_table(const struct service_copy *service, enum state_topic_id id) {
    switch (service->kind) {
    case SERVICE_CONNECTOR: return id >= STATE_CONNECT_CONFIGS && id <= STATE_CONNECT_STATUSES;
    case SERVICE_QUERY: return id == STATE_QUERIES || (id == STATE_SERVICES && service->is_signed);
    case SERVICE_ALERT: return id == STATE_SERVICES;
    case SERVICE_DEFINITION: return id == STATE_CATALOG;
    default: return false;
    }
}

static int check_right_to_definition(struct service_cluster *cluster, const struct service_copy *definition,
                                     bool *is_allowed) {
    struct catalog_right needed = catalog_right_of(kstr_of(definition->name));
    const char *topic = catalog_copy_topic(definition);
    struct service_rights on_definition, on_topic = {0};
    if (service_cluster_ask_rights(cluster, needed.resource, &on_definition) ||
        (topic && service_cluster_ask_rights(cluster, topic, &on_topic)))
        return ADMIN_FAILED;

    *is_allowed = on_definition.operations & 1 << ACL_WRITE || on_topic.operations & 1 << ACL_ALTER_CONFIGS;
    if (!*is_allowed)
        service_cluster_warn(cluster,
                             "the definition '%s' is left out: this user may not change it. Run: "
                             "ottla acl add %s write topic '" CATALOG_ROOT_RESOURCE "*'",
                             definition->name, cluster->user);
    return 0;
}

static int check_rights(struct landing *landing, const struct service_copy *service, bool *is_allowed) {
    *is_allowed = true;
    for (enum state_topic_id id = 0; *is_allowed && id < STATE_TOPICS; id++) {
        if (!needs_table(service, id)) continue;
        if (check_right(landing, id, is_allowed)) return ADMIN_FAILED;

        if (!*is_allowed)
            service_cluster_warn(
                landing->cluster, "the %s '%s' is left out: it takes a rule that names the topic %s. Run: %s",
                service_kind_name(service->kind), service->name, landing->cluster->tables[id].topic.name,
                service_cluster_grant(landing->cluster, id, SERVICE_CHANGES));
    }

    if (!*is_allowed || service->kind != SERVICE_DEFINITION) return 0;
    return check_right_to_definition(landing->cluster, service, is_allowed);
}

static bool has_its_topics(struct landing *landing, const struct service_copy *service) {
    service_each(topic, &service->topics) {
        if (landing->arrival->dry_run || service_cluster_topic(landing->cluster, *topic)) continue;

        service_cluster_warn(landing->cluster, "the %s '%s' is left out: its topic '%s' is not here",
                             service_kind_name(service->kind), service->name, *topic);
        return false;
    }
    return true;
}

/* Rule 1. own may be NULL. */
static bool may_replace(const struct service_copy *own, const struct service_copy *service) {
    return !own || (own->hold.is_held && (own->hold.is_mirrored || !strcmp(own->origin, service->origin)));
}

/* Sets is_stored if it can arrive when the other one has gone. */
static bool has_name_free(struct landing *landing, struct service_copy *service) {
    const struct service_copy *own = services_find(&landing->own, service->kind, service->name);
    const char *kind = service_kind_name(service->kind);
    if (service->kind == SERVICE_SHARE || may_replace(own, service)) return true;

    if (service->kind == SERVICE_DEFINITION) {
        if (catalog_copy_is_newer(service, own->text)) return true;
        if (!strcmp(own->text, service->text)) return false;
    }

    if (service->kind == SERVICE_ALERT) {
        if (strcmp(own->text, service->text) != 0)
            service_cluster_warn(landing->cluster,
                                 "this cluster keeps its own %s of the alerts; the source has %s",
                                 service->name, service->text);
    } else if (service->kind != SERVICE_DEFINITION && !strcmp(own->origin, service->origin)) {
        service_cluster_warn(landing->cluster,
                             "the %s '%s' is here already, and keeps its settings and its position", kind,
                             service->name);
    } else {
        service->is_stored = true;
        service_cluster_warn(
            landing->cluster,
            "the %s '%s' is left out: this cluster has its own of that name, and keeps it. To get "
            "the source's instead, delete this one and run `" RESUME_COMMAND "`",
            kind, service->name);
    }
    return false;
}

/* ---- writing one service ---- */

struct writing {
    struct landing *landing;
    struct service_copy *service;
    bool is_taken; /* somebody has created one of that name meanwhile */
};

static bool decide_connector(void *context, const struct state_table *table, struct state_batch *batch) {
    struct writing *writing = context;
    struct service_list found;
    services_init(&found);
    connectors_load(&found, table, writing->service->name);
    writing->is_taken = !may_replace(found.n ? found.at : NULL, writing->service);
    services_free(&found);
    if (writing->is_taken) return false;

    /* The pause comes first, as Kafka Connect reads these records one by one. */
    connector_add_state(batch, writing->service);
    writing->landing->lacking_secrets =
        connector_add_settings(batch, writing->landing->services, writing->service, table);
    return true;
}

static bool decide_query(void *context, const struct state_table *table, struct state_batch *batch) {
    struct writing *writing = context;
    const struct service_copy *query = writing->service;
    struct service_list found;
    services_init(&found);
    queries_load(&found, table, query->name);
    const struct service_copy *own = found.n ? found.at : NULL;
    writing->is_taken = !may_replace(own, query) || (own && strcmp(own->origin, query->origin) != 0);

    const struct service_topic *source =
        service_cluster_topic(writing->landing->cluster, query->topics.at[0]);
    char id[UUID_TEXT];
    uuid_format(&source->described->topic_id, id);

    /* After a fail-back, a query that nobody has changed still has its owner's token and signature here. */
    struct query_record record;
    bool is_unchanged = own && !own->hold.is_mirrored && !strcmp(own->text, query->text) &&
                        query_record_find(&found, table, own->origin, &record) &&
                        !strcmp(query_body_text(&found, record.body, "source_id"), id);
    if (!is_unchanged)
        record = (struct query_record){
            query_body_bind(&found, query->text, &source->described->topic_id, (struct query_token){""}), ""};

    if (!writing->is_taken) query_add(batch, query, record.body, record.signature, own ? "pause" : "create");
    services_free(&found);
    return !writing->is_taken;
}

static bool decide_waiting(void *context, const struct state_table *table, struct state_batch *batch) {
    const struct writing *writing = context;
    if (writing->service->kind == SERVICE_QUERY)
        service_store_put_signed(batch, writing->landing->services, table, writing->service);
    else
        service_store_put(batch, writing->landing->services, table, STORE_RESUME, writing->service);
    return true;
}

static bool decide_definition(void *context, const struct state_table *table, struct state_batch *batch) {
    struct writing *writing = context;
    struct landing *landing = writing->landing;
    writing->is_taken =
        !catalog_copy_add(batch, landing->services, landing->cluster, table, writing->service);
    return !writing->is_taken;
}

static int write_unless_taken(struct writing *writing, enum state_topic_id id, state_decision *decide) {
    struct service_cluster *cluster = writing->landing->cluster;
    if (service_cluster_change(cluster, id, decide, writing)) return ADMIN_FAILED;
    return writing->is_taken
               ? admin_fail(&cluster->admin, "another one of that name has been created meanwhile")
               : 0;
}

static int write_service(struct landing *landing, struct service_copy *service) {
    struct service_cluster *cluster = landing->cluster;
    struct writing writing = {landing, service};
    if (service->kind == SERVICE_DEFINITION)
        return write_unless_taken(&writing, STATE_CATALOG, decide_definition);
    if (service->kind == SERVICE_ALERT)
        return service_cluster_change(cluster, STATE_SERVICES, decide_waiting, &writing);

    /* The configurations come last, so that no connector is defined while its other topics are missing. */
    if (service->kind == SERVICE_CONNECTOR && (service_cluster_prepare(cluster, STATE_CONNECT_STATUSES) ||
                                               service_cluster_prepare(cluster, STATE_CONNECT_OFFSETS)))
        return ADMIN_FAILED;

    const struct service_copy *own = services_find(&landing->own, service->kind, service->name);
    if (own && own->is_sink && service_edit_state(cluster, own, service_stop_held, NULL)) return ADMIN_FAILED;
    if (position_write(cluster, landing->services, service, &landing->ends)) return ADMIN_FAILED;
    if (service->kind == SERVICE_SHARE) return share_settings_write(cluster, landing->services, service);

    bool is_query = service->kind == SERVICE_QUERY;
    if (is_query && service->is_signed &&
        service_cluster_change(cluster, STATE_SERVICES, decide_waiting, &writing))
        return ADMIN_FAILED;
    return write_unless_taken(&writing, is_query ? STATE_QUERIES : STATE_CONNECT_CONFIGS,
                              is_query ? decide_query : decide_connector);
}

/* ---- what the user must know ---- */

static bool may_repeat_records(struct landing *landing, const struct service_copy *service) {
    service_each(end, &service->ends) {
        if (!service_writes(service, end->topic)) continue;
        if (!service->is_exact) return true;
        if (!landing->arrival->dry_run &&
            service_ends_get(&landing->ends, end->topic, end->partition) > end->offset)
            return true;
    }
    return false;
}

/* Its position is in its state topic, and so has been copied at that topic's own pace. */
static void warn_of_scheduler(struct landing *landing, const struct service_copy *service, const char *word) {
    if (service->has_lost_position)
        service_cluster_warn(landing->cluster,
                             "the connector '%s' had got further than the copied records, and stays paused. "
                             "To continue with what waits in the copy, set on-new-topic=continue, and run "
                             "`ottla connector resume %s`",
                             service->name, word);
    else if (may_repeat_records(landing, service))
        service_cluster_warn(
            landing->cluster,
            "the connector '%s' was at work while it was copied. When it resumes, it sends the "
            "deliveries that the copy lacks, and its status says what it has found",
            service->name);
}

static bool is_iceberg_sink(const struct service_copy *service) {
    struct kstr name = kstr_of(service_setting(service, "connector.class"));
    return kstr_is(name, "IcebergSink") || kstr_is(name, "ottla.connect.IcebergSink");
}

/* Its position is in its tables, which are not copied: both clusters have the same ones. */
static void warn_of_iceberg_sink(struct landing *landing, const struct service_copy *service,
                                 const char *word) {
    service_cluster_warn(
        landing->cluster,
        "the connector '%s' takes over the source's tables when it resumes. If the source still writes "
        "them, give it another iceberg.namespace first",
        service->name);

    if (service->has_lost_position)
        service_cluster_warn(
            landing->cluster,
            "the connector '%s' has no offsets that fit the copied records, and stays paused. "
            "To continue where its tables end, set iceberg.on-new-topic=continue, and run "
            "`ottla connector resume %s`",
            service->name, word);
}

static void warn_of_gaps(struct landing *landing, const struct service_copy *service) {
    struct service_cluster *cluster = landing->cluster;
    const char *name = service->name, *word = format_shell_word(&cluster->admin.arena, kstr_of(name));
    const char *secrets = landing->lacking_secrets;

    if (secrets)
        service_cluster_warn(
            cluster, "the connector '%s' lacks its secrets: %s. Give them with `ottla connector update %s`",
            name, secrets, word);

    if (service->kind == SERVICE_SHARE) share_settings_warn_of_level(cluster, landing->services, service);

    if (service_is_scheduler(service))
        warn_of_scheduler(landing, service, word);
    else if (is_iceberg_sink(service))
        warn_of_iceberg_sink(landing, service, word);
    else if (service->has_lost_position && service->kind == SERVICE_QUERY)
        service_cluster_warn(
            cluster,
            "the query '%s' has no position that fits the copied records, and stays paused. Drop it, "
            "and create it again with the start option",
            name);
    else if (service->has_lost_position)
        service_cluster_warn(
            cluster,
            "the connector '%s' has no position that fits the copied records, and stays paused. "
            "`ottla connector resume %s` starts it from the beginning",
            name, word);
    else if (may_repeat_records(landing, service))
        service_cluster_warn(
            cluster, "the %s '%s' may write its last records again: they were copied after its position",
            service_kind_name(service->kind), name);
}

/* ---- all services ---- */

/* Returns a status. */
static int land_service(struct landing *landing, struct service_copy *service) {
    struct arrival *arrival = landing->arrival;
    bool is_allowed;
    service->is_stored = false;
    if (service->kind == SERVICE_MISSING || !has_its_topics(landing, service) ||
        !has_name_free(landing, service))
        return 0;

    service->is_stored = true;
    if (check_rights(landing, service, &is_allowed)) return ADMIN_FAILED;
    if (!is_allowed) return 0;

    /* The list may go back into the store, so it keeps the state that the source had. */
    struct service_copy held = *service;
    if (!arrival->dry_run && !service_fits(&held, service_ends_get, &landing->ends))
        service_drop_position(&held);
    if (held.has_lost_position && held.state == SERVICE_RUNNING) held.state = SERVICE_PAUSED;
    held.hold = (struct service_hold){.is_held = true};
    landing->lacking_secrets = service_secrets(landing->services, service);
    if (!arrival->dry_run && write_service(landing, &held)) return ADMIN_FAILED;

    service->is_stored = false;
    warn_of_gaps(landing, &held);
    arrival->arrived[held.kind]++;
    return 0;
}

/* Returns a status. */
static int choose_state_topics(struct landing *landing) {
    service_each(service, landing->services) {
        if (service->state_topics.n != CONNECT_TOPICS) continue;

        if (service_cluster_survey(landing->cluster)) return ADMIN_FAILED;
        return renamed_adopt(landing->cluster, service->state_topics.at, landing->arrival->dry_run);
    }
    return 0;
}

static int look_at_cluster(struct landing *landing) {
    if (choose_state_topics(landing)) return ADMIN_FAILED;

    bool has_definitions = false;
    service_each(service, landing->services) has_definitions |= service->kind < SERVICE_SHARE;

    unsigned parts = SERVICES_UNCOPIED | SERVICES_QUOTAS | (has_definitions ? SERVICES_DEFINITIONS : 0);
    if (services_read(landing->cluster, parts, &landing->own)) return ADMIN_FAILED;
    if (landing->arrival->dry_run) return 0;

    service_each(service, landing->services) service_each(topic, &service->topics)
        service_cluster_watch(landing->cluster, *topic);
    return service_cluster_ask_ends(landing->cluster, false, &landing->ends);
}

int services_arrive(struct arrival *arrival, struct service_list *services) {
    struct service_cluster *cluster = arrival->cluster;
    struct landing landing = {arrival, cluster, services};
    service_each(service, services) service->is_stored = true;
    if (!services->n) return 0;

    services_init(&landing.own);
    int status = look_at_cluster(&landing), failures = 0, shares_before = arrival->arrived[SERVICE_SHARE];
    for (int i = 0; !status && i < services->n; i++) {
        struct service_copy *service = &services->at[i];
        cluster->is_group_refused = false;
        if (!land_service(&landing, service)) continue;

        service_cluster_warn(cluster, "the %s '%s' has not arrived: %s", service_kind_name(service->kind),
                             service->name, cluster->problem.text);
        failures += !cluster->is_group_refused;
    }

    if (arrival->arrived[SERVICE_SHARE] > shares_before)
        service_cluster_warn(
            cluster,
            "share groups continue at their stored start offsets, so they may get their last records twice");
    if (!status) services_warn_of_missing(cluster, services, &landing.own);
    services_free(&landing.own);
    if (status || !failures) return status;
    return admin_fail(&cluster->admin, "%d of the copied services have not arrived", failures);
}

/* ---- the store ---- */

struct keeping {
    const char *link;
    struct service_list *services;
};

static bool decide_keeping(void *context, const struct state_table *table, struct state_batch *batch) {
    const struct keeping *keeping = context;
    struct service_list stored;
    services_init(&stored);
    service_store_load(&stored, table, keeping->link);

    service_each(old, &stored) {
        const struct service_copy *kept = services_find(keeping->services, old->kind, old->name);
        if (!kept || !kept->is_stored) service_store_remove(batch, &stored, keeping->link, old);
    }
    service_each(service, keeping->services) if (service->is_stored)
        service_store_put(batch, &stored, table, keeping->link, service);
    services_free(&stored);
    return true;
}

int services_keep_in_store(struct service_cluster *cluster, const char *link, struct service_list *services) {
    return service_cluster_change(cluster, STATE_SERVICES, decide_keeping, &(struct keeping){link, services});
}

static int ask_whether_link_copies(struct service_cluster *cluster, const char *link, bool *copies) {
    struct describe_links_request request = {.name = kstr_of(link), .own_only = true};
    struct describe_links_response response;
    if (admin_ask(&cluster->admin, API_DESCRIBE_LINKS, &request, &response)) return ADMIN_FAILED;
    if (response.error_code)
        return admin_reject(&cluster->admin, "links", response.error_code, response.error_message);

    *copies = response.links_n && !kstr_is(response.links->state, link_state_name(LINK_ENDED));
    return 0;
}

static int ask_whether_writable(struct service_cluster *cluster, const struct service_copy *service,
                                bool *is_writable) {
    *is_writable = service->topics.n > 0;
    for (int i = 0; *is_writable && i < service->topics.n; i++) {
        struct service_rights rights;
        if (service_cluster_ask_rights(cluster, service->topics.at[i], &rights)) return ADMIN_FAILED;
        *is_writable = !rights.is_read_only && rights.operations & 1 << ACL_DESCRIBE;
    }
    return 0;
}

static bool keep_paused(void *unused, struct service_copy *stored) {
    bool would_resume = stored->hold.is_held && stored->state == SERVICE_RUNNING;
    stored->state = SERVICE_PAUSED;
    return would_resume;
}

/* In a fail-back: what this cluster has handed over, and does not get back, was deleted in the other one. */
static int keep_deleted_paused(struct service_cluster *cluster, const char *link,
                               struct service_list *arriving) {
    if (!services_find(arriving, SERVICE_MISSING, MISSING_NO_SERVICE)) return 0;

    struct service_list own;
    services_init(&own);
    int status = services_read(cluster, SERVICES_DEFINITIONS, &own);
    for (const struct service_copy *service = own.at; !status && service && service < own.at + own.n;
         service++) {
        const struct service_copy *returned = services_find(arriving, service->kind, service->name);
        if (service->kind == SERVICE_DEFINITION && !returned &&
            catalog_copies_share_origin(arriving, service))
            service_cluster_warn(cluster,
                                 "the definition '%s' stays, although the link has not brought it back. If "
                                 "it was dropped in the other cluster, drop it here too",
                                 service->name);
        if (!service->hold.link || strcmp(service->hold.link, link) != 0 || service->state != SERVICE_RUNNING)
            continue;
        if (returned && !strcmp(returned->origin, service->origin)) continue;

        status = service_edit_state(cluster, service, keep_paused, NULL);
        service_cluster_warn(
            cluster, "the %s '%s' stays paused: the link has not brought it back from the other cluster",
            service_kind_name(service->kind), service->name);
    }
    services_free(&own);
    return status;
}

/* `due` borrows its services' memory from `stored`, which has all of the link's. */
static int arrive_from_link(struct arrival *arrival, const char *link, bool link_copies,
                            struct service_list *stored, struct service_list *due) {
    struct service_cluster *cluster = arrival->cluster;
    service_each(service, stored) {
        bool is_due = true;
        if (link_copies && ask_whether_writable(cluster, service, &is_due)) return ADMIN_FAILED;
        if (is_due) vec_push(due, *service);
    }
    if (!due->n) return 0;

    int status = services_arrive(arrival, due);
    if (arrival->dry_run) return status;

    struct state_message problem = cluster->problem;
    service_each(service, due) services_find(stored, service->kind, service->name)->is_stored =
        service->is_stored;
    if (services_keep_in_store(cluster, link, stored)) return ADMIN_FAILED;
    if (!status) return link_copies ? 0 : keep_deleted_paused(cluster, link, stored);

    cluster->problem = problem;
    return status;
}

int services_arrive_from_store(struct arrival *arrival, const char *only_link, bool all_are_due) {
    struct service_cluster *cluster = arrival->cluster;
    const struct state_table *table;
    bool is_refused;
    if (service_cluster_survey(cluster) || service_cluster_read(cluster, STATE_SERVICES, &table, &is_refused))
        return ADMIN_FAILED;

    struct service_list names;
    services_init(&names);
    struct service_names links = service_store_links(&names, table);
    int status = 0;
    for (int i = 0; !status && i < links.n; i++) {
        const char *link = links.at[i];
        bool link_copies = false;
        if (only_link && strcmp(link, only_link) != 0) continue;
        if (!all_are_due && strcmp(link, STORE_RESTORE) != 0)
            status = ask_whether_link_copies(cluster, link, &link_copies);

        struct service_list stored, due;
        services_init(&stored);
        services_init(&due);
        service_store_load(&stored, &cluster->tables[STATE_SERVICES], link);
        if (!status) status = arrive_from_link(arrival, link, link_copies, &stored, &due);
        services_free(&due);
        services_free(&stored);
    }
    services_free(&names);
    return status;
}

char *arrival_words(const int counts[SERVICE_KINDS], char text[ARRIVAL_TEXT]) {
    static const char *const nouns[][2] = {{"connector", "connectors"},
                                           {"continuous query", "continuous queries"},
                                           {"alert rule or silence", "alert rules and silences"}};
    int len = 0;
    *text = 0;
    for (enum service_kind kind = 0; kind <= SERVICE_ALERT; kind++)
        if (counts[kind])
            len += snprintf(text + len, (size_t)(ARRIVAL_TEXT - len), "%s%d %s", len ? ", " : "",
                            counts[kind], nouns[kind][counts[kind] != 1]);
    return text;
}
