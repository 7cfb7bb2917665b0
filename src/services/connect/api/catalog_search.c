/* A store is opened with its sink's own keys and guards, so whether the sink runs makes no difference. The
 * keys that choose a sink here cannot have a provider's variable, and are read as they are stored. */
#include "services/connect/api/catalog_search.h"

#include "base/io/fs/file.h"
#include "kafka/config/text.h"
#include "services/connect/api/rights.h"
#include "services/connect/connectors/iceberg/catalog/built_in.h"
#include "services/connect/connectors/iceberg/position.h"
#include "services/connect/plugins/connector.h"

enum { SILENCE_MS = 4000 }; /* after which a store counts as unreachable */
enum { TABLE_NAME_MAX = 249, TABLES_MAX = 100000 };

/* The search of one sink's store. */
struct store_search {
    struct catalog_search *search;
    struct catalog_sink *sink;
    struct connect_connector *connector;
    struct iceberg_store *store;
    VEC(const char *) names;
    struct connect_error error;
};

static bool is_over(const struct catalog_search *search) {
    return search->q->status != 200 || (search->found && !search->visit);
}

static void note_failure(struct store_search *in, enum catalog_outcome outcome) {
    if (in->connector) connect_connector_redact(in->connector, &in->error);
    in->sink->outcome = outcome;
    in->sink->failure = text_copy(&in->search->q->admin.arena, in->error.message);
}

/* ---- one table ---- */

/* As iceberg_table_name makes them. So a name from a URL cannot lead out of the namespace's folder. */
static bool is_table_name(const char *name, size_t len) {
    return len && len <= TABLE_NAME_MAX && strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == len;
}

/* Nobody has a right to a table that no sink has written. */
static void visit_if_allowed(struct store_search *in, struct catalog_table table) {
    struct catalog_search *search = in->search;
    struct iceberg_position position;
    int err = iceberg_position_read(table.metadata, &position);
    char *due_name = err ? NULL : iceberg_table_name(position.topic);

    bool is_allowed = false;
    if (due_name && !strcmp(due_name, table.name)) {
        kc_ask_may_read_topic(search->q, position.topic, &is_allowed);
    } else if (err != OE_NOTFOUND) {
        connect_fail(&in->error, OE_INVALID, "The property " ICEBERG_POSITION_PROPERTY " in %s is damaged.",
                     table.metadata->url);
        note_failure(in, CATALOG_INCOMPLETE);
    }

    if (is_allowed) {
        table.topic = position.topic;
        search->found++;
        if (search->visit) search->visit(search, &table);
    }
    free(due_name);
    iceberg_position_free(&position);
}

/* 0, OE_LIMIT (never) or OE_NOMEM (not now). */
static int reserve_memory(struct store_search *in, const char *url, size_t bytes) {
    int err = web_afford(in->search->q, bytes);
    if (err == OE_LIMIT)
        return connect_fail(
            &in->error, err,
            "%s is too large for ottla.rest.memory.bytes. Raise that, or let more snapshots expire.", url);
    return err ? connect_fail(&in->error, err, "%s", budget_why(err)) : 0;
}

/* Returns an error only if the store's other tables are not worth trying. */
static int search_table(struct store_search *in, const char *name) {
    struct web_request *q = in->search->q;
    char *url;
    int64_t bytes;
    int err = iceberg_built_in_locate(in->store, in->sink->namespace, name, &url, &bytes, &in->error);
    if (err) return err == OE_NOTFOUND ? 0 : err;

    size_t afforded = q->afforded;
    struct iceberg_metadata *metadata = NULL;
    struct strbuf text;
    strbuf_init(&text, bytes < ICEBERG_METADATA_MAX ? (size_t)bytes + 1 : ICEBERG_METADATA_MAX);
    err = reserve_memory(in, url, text.limit);
    if (!err) err = iceberg_store_read(in->store, url, &text, &in->error);
    if (!err)
        err = reserve_memory(in, url, budget_estimate((struct kstr){strbuf_str(&text), (int32_t)text.len}));

    if (err == OE_LIMIT || (!err && iceberg_built_in_parse(&text, url, &metadata, &in->error))) {
        note_failure(in, CATALOG_INCOMPLETE);
        err = 0;
    } else if (!err) {
        visit_if_allowed(in, (struct catalog_table){in->sink, name, NULL, metadata, &text});
    }

    iceberg_metadata_free(metadata);
    strbuf_free(&text);
    web_give_back(q, q->afforded - afforded);
    free(url);
    return err;
}

/* ---- one store ---- */

static int note_folder(void *arg, const struct object_entry *entry) {
    struct store_search *in = arg;
    size_t len = strcspn(entry->name, "/");
    if (entry->is_folder && is_table_name(entry->name, len) && in->names.n <= TABLES_MAX)
        vec_push(&in->names, text_copy_n(&in->search->q->admin.arena, entry->name, len));
    return 0;
}

static int search_tables(struct store_search *in) {
    struct catalog_search *search = in->search;
    if (search->table) return search_table(in, search->table);

    const char *folder =
        text_format(&search->q->admin.arena, "%s/%s", iceberg_store_url(in->store), in->sink->namespace);
    int err = iceberg_store_list(in->store, folder, "", note_folder, in, &in->error);
    if (!err && in->names.n > TABLES_MAX)
        err = connect_fail(&in->error, OE_INVALID, "%s has more than %d folders.", folder, TABLES_MAX);

    for (int i = 0; !err && i < in->names.n && !is_over(search); i++) err = search_table(in, in->names.at[i]);
    return err;
}

/* A store that several sinks share is asked once. Only a refusal may depend on the sink's keys. */
static bool adopt_earlier_outcome(const struct catalog_search *search, struct catalog_sink *sink) {
    for (const struct catalog_sink *other = search->sinks; other < sink; other++) {
        if (other->outcome == CATALOG_REFUSED || !kstr_is(kstr_of(other->store_id), sink->store_id)) continue;
        sink->outcome = other->outcome;
        sink->failure = other->failure;
        return true;
    }
    return false;
}

static bool give_up(struct connect_task *task, const struct connect_error *cause, int least_ms) {
    return false;
}

static void validate_store(const struct connect_config *config, const struct connect_guards *guards,
                           struct connect_problems *problems) {
    struct object_sink_settings settings;
    object_sink_read_store(&settings, config);
    object_sink_validate_store(&settings, config, guards, problems);
}

static int search_store(struct store_search *in) {
    const struct connect_config *config = &in->connector->config;
    struct connect_task task = {.guards = in->connector->guards, .wait = give_up};
    if (connect_plugin_check(validate_store, config, task.guards, &in->error)) return OE_INVALID;

    struct iceberg_settings settings;
    iceberg_settings_read(&settings, config);
    settings.objects.s3.timeout_ms = SILENCE_MS;

    /* Opening would create it, perhaps where a disk should be mounted. */
    const char *directory = settings.objects.directory;
    struct fs_stat status;
    if (directory && fs_stat(fs_real(), directory, &status))
        return connect_fail(
            &in->error, OE_AGAIN,
            "The directory %s is missing. Check that its disk is mounted, and that the sink has started.",
            directory);

    int err = iceberg_store_open(&task, &settings, &in->store, &in->error);
    if (err) return err;

    in->sink->store_id = text_format(&in->search->q->admin.arena, "%s %s %s", in->sink->namespace,
                                     settings.objects.s3.endpoint ?: "", iceberg_store_url(in->store));
    if (!adopt_earlier_outcome(in->search, in->sink)) err = search_tables(in);
    iceberg_store_close(in->store);
    return err;
}

static void search_sink(struct catalog_search *search, struct catalog_sink *sink) {
    const struct connect_service *service = search->q->services->connect;
    const struct connect_stored *stored = sink->stored;
    struct store_search in = {search, sink};

    /* The same path on this host may be an old copy. */
    if (stored->pinned_host && strcmp(stored->pinned_host, connect_service_host_name(service)) != 0) {
        connect_fail(&in.error, OE_INVALID, "Its directory is on the host %s. Use the catalog of that host.",
                     stored->pinned_host);
        note_failure(&in, CATALOG_INCOMPLETE);
        return;
    }

    int err = connect_connector_open(connect_service_policy(service), stored->settings, stored->settings_n,
                                     &in.connector, &in.error);
    if (!err) err = search_store(&in);
    if (err) note_failure(&in, err == OE_INVALID ? CATALOG_REFUSED : CATALOG_UNREACHABLE);
    connect_connector_close(in.connector);
    vec_free(&in.names);
}

/* ---- all sinks ---- */

static int compare_sinks(const void *left, const void *right) {
    const struct catalog_sink *a = left, *b = right;
    return strcmp(a->namespace, b->namespace) ?: strcmp(a->stored->name, b->stored->name);
}

bool catalog_search_begin(struct catalog_search *search) {
    struct web_request *q = search->q;
    struct connect_stored *all;
    struct connect_error error;
    int n;
    int err =
        connect_service_list(q->services->connect, CONNECT_WITHOUT_STATUS, &q->admin.arena, &all, &n, &error);
    if (!kc_succeeded(q, err, &error)) return false;

    search->sinks = arena_calloc(&q->admin.arena, (size_t)n + 1, sizeof *search->sinks);
    if (!kc_allocated(q, search->sinks)) return false;

    for (const struct connect_stored *stored = all; stored < all + n; stored++) {
        if (!stored->plugin || stored->plugin->keys != iceberg_sink_keys) continue;

        struct connect_config config = {iceberg_sink_keys, stored->settings, stored->settings_n};
        if (*text_trim(&q->admin.arena, connect_config_text(&config, "iceberg.catalog.uri") ?: "")) continue;
        search->sinks[search->sinks_n++] =
            (struct catalog_sink){stored, connect_config_text(&config, "iceberg.namespace")};
    }
    qsort(search->sinks, (size_t)search->sinks_n, sizeof *search->sinks, compare_sinks);
    return true;
}

bool catalog_search_namespace(struct catalog_search *search, const char *namespace) {
    search->found = 0;
    if (search->table && !is_table_name(search->table, strlen(search->table))) return true;

    for (int i = 0; i < search->sinks_n && !is_over(search); i++)
        if (!strcmp(search->sinks[i].namespace, namespace)) search_sink(search, &search->sinks[i]);
    return search->q->status == 200;
}
