/* A query's figures come from its group, where each step has stored them with its results. */
#include "services/sql/continuous/listing.h"

#include "base/mem.h"
#include "client/admin/groups/groups.h"
#include "kafka/config/sql.h"
#include "services/sql/continuous/positions.h"
#include "services/sql/continuous/rights.h"
#include "services/sql/tables/bytes.h"
#include "services/sql/tables/cell.h"
#include "services/sql/tables/system.h"

enum { NODES_MAX = 1 << 20, WARNING_MAX = 1 << 16 };

enum column {
    NAME,
    OWNER,
    STATE,
    ERROR,
    NODE,
    LAG,
    RECORDS_IN,
    RECORDS_OUT,
    LATE,
    SOURCE,
    TARGET,
    GROUP,
    EXPIRES,
    TEXT,
    ODD,
    WARNING,
    COLUMNS
};

static const struct sql_column columns[COLUMNS] = {
    {"name", {SQL_TEXT, -1}},           {"owner", {SQL_TEXT, -1}},       {"state", {SQL_TEXT, -1}},
    {"error", {SQL_TEXT, -1}},          {"node", {SQL_TEXT, -1}},        {"lag", {SQL_INT8, -1}},
    {"records_in", {SQL_INT8, -1}},     {"records_out", {SQL_INT8, -1}}, {"late_records", {SQL_INT8, -1}},
    {"source", {SQL_TEXT, -1}},         {"target", {SQL_TEXT, -1}},      {"group_id", {SQL_TEXT, -1}},
    {"expires", {SQL_TIMESTAMPTZ, -1}}, {"text", {SQL_TEXT, -1}},        {"odd_records", {SQL_INT8, -1}},
    {"warning", {SQL_TEXT, -1}},
};

struct listing_scan {
    struct sql_scan base;
    const struct sql_scan_request *request;
    struct sql_definitions definitions;
    bool has_read;
    int next;
};

struct row {
    const struct sql_definition *definition;
    struct sql_grant grant;
    struct sql_value values[COLUMNS];
    struct arena *arena;
    bool lacks_memory;
};

/* text: ends with a NUL; NULL: there was no memory for it. */
static void set_text(struct row *row, enum column column, const char *text) {
    struct kstr copy = kstr_of(text ? arena_strndup(row->arena, text, strlen(text)) : NULL);
    row->values[column].is_null = false;
    row->lacks_memory |= !copy.s || !sql_text_of_bytes(copy, row->arena, &row->values[column].text);
}

static int64_t add_counts(int64_t a, int64_t b) { return b > INT64_MAX - a ? INT64_MAX : a + b; }

/* Each process reads all records of the joined tables, so their counts are not added up. */
static void add_problems(struct sql_tally *all, const struct sql_tally *more) {
    for (enum sql_problem i = 0; i < SQL_PROBLEMS; i++) {
        if (i != SQL_LOOKUP_MISFIT)
            sql_tally_add(&all[i], more[i]);
        else if (more[i].records > all[i].records)
            all[i] = more[i];
    }
}

static void set_problems(struct row *row, const struct sql_tally *problems) {
    struct strbuf text;
    strbuf_init(&text, WARNING_MAX);
    int64_t odd = 0;

    for (enum sql_problem i = 0; i < SQL_PROBLEMS; i++) {
        if (!problems[i].records) continue;
        if (i != SQL_LATE) odd = add_counts(odd, problems[i].records);

        struct sql_error warning;
        sql_tally_describe(&problems[i], i, 0, &warning);
        strbuf_addf(&text, "%s%s. %s%s%s", text.len ? "\n" : "", warning.message, warning.detail,
                    *warning.detail ? " " : "", warning.hint);
    }

    row->values[LATE] = (struct sql_value){.integer = problems[SQL_LATE].records};
    row->values[ODD] = (struct sql_value){.integer = odd};
    if (text.len) set_text(row, WARNING, strbuf_str(&text));
    strbuf_free(&text);
}

static void set_figures(struct row *row, const struct group_view *group) {
    struct sql_counts counts = {0};
    int64_t lag = 0;
    bool knows_lag = true;

    for (int32_t i = 0; i < group->partitions_n; i++) {
        const struct group_partition *partition = &group->partitions[i];
        struct sql_mark mark = {0};
        sql_mark_read(partition->metadata, partition->partition, &mark);
        counts.in = add_counts(counts.in, mark.counts.in);
        counts.out = add_counts(counts.out, mark.counts.out);
        add_problems(counts.problems, mark.counts.problems);

        int64_t seen = mark.seen > partition->committed ? mark.seen : partition->committed;
        knows_lag &= partition->end >= 0;
        if (partition->end > seen) lag = add_counts(lag, partition->end - seen);
    }

    row->values[LAG] = (struct sql_value){.integer = lag, .is_null = !knows_lag || !group->partitions_n};
    row->values[RECORDS_IN] = (struct sql_value){.integer = counts.in};
    row->values[RECORDS_OUT] = (struct sql_value){.integer = counts.out};
    set_problems(row, counts.problems);
}

/* With windows, the member that has partition 0 does all the work. */
static bool is_working(const struct row *row, const struct group_view *group, int32_t member) {
    for (int32_t i = 0; i < group->partitions_n; i++)
        if (group->partitions[i].member == member &&
            (!*row->definition->body.windows || !group->partitions[i].partition))
            return true;
    return false;
}

/* A member's client id ends with "@" and its node. */
static void set_nodes(struct row *row, const struct group_view *group) {
    struct strbuf nodes;
    strbuf_init(&nodes, NODES_MAX);
    for (int32_t i = 0; i < group->members_n; i++) {
        struct kstr client = group->members[i].client;
        const char *at = client.len > 0 ? memchr(client.s, '@', (size_t)client.len) : NULL;
        if (!at || !is_working(row, group, i)) continue;

        if (nodes.len) strbuf_adds(&nodes, ", ");
        strbuf_add(&nodes, at + 1, (size_t)(client.s + client.len - at - 1));
    }

    set_text(row, STATE, nodes.len ? "running" : "waiting");
    if (nodes.len) set_text(row, NODE, strbuf_str(&nodes));
    strbuf_free(&nodes);
}

static int ask_group(struct row *row, struct sql_cluster *cluster, const char *name,
                     struct sql_error *error) {
    struct pooled_client *pooled = pooled_client_take(&cluster->pool);
    struct group_view group;
    bool is_missing = false;
    int status = group_ask(&pooled->admin, name, &group, &is_missing);
    if (!status && !is_missing)
        status = group_ask_committed(&pooled->admin, &group) ?: group_ask_ends(&pooled->admin, &group);

    int err = 0;
    if (status) {
        sql_fail_client(pooled, error);
        err = strcmp(error->state, "42501") ? OE_INVALID : 0;
    } else {
        if (!is_missing) set_figures(row, &group);
        set_nodes(row, &group);
    }
    pooled_client_return(pooled);
    return err;
}

static void warn_of_expiry(struct row *row) {
    if (!sql_grant_is_expiring(&row->grant)) return;

    if (row->values[STATE].is_null || kstr_is(row->values[STATE].text, "running"))
        set_text(row, STATE, "expiring");
    set_text(
        row, ERROR,
        arena_printf(row->arena,
                     "01000: the query will stop when its delegation token ends. Give the user of the web "
                     "processes CreateTokens on User:%s, or repeat CREATE OR REPLACE.",
                     row->definition->body.owner));
}

static void set_failure(struct row *row) {
    const struct sql_failure *failure = &row->definition->failure;
    const struct sql_error *error = &failure->error;
    if (!sql_failure_is_current(failure)) return;

    set_text(row, STATE, failure->is_final ? "failed" : "retrying");
    set_text(row, ERROR,
             arena_printf(row->arena, "%s: %s%s%s", error->state, error->message, *error->detail ? ". " : "",
                          error->detail));
    set_text(row, NODE, failure->node);
}

/* A web process that cannot log in cannot store a failure either. */
static void explain_waiting(struct row *row) {
    if (row->values[STATE].is_null || !kstr_is(row->values[STATE].text, "waiting")) return;

    set_text(row, ERROR,
             "01000: no web process has taken the query or reported on it. If that lasts, see the log of a "
             "node with a SQL listener: the user in " CONFIG_SQL "continuous.username may be unset, deleted "
             "or refused.");
}

static int fill_row(struct row *row, struct sql_cluster *cluster, struct sql_error *error) {
    const struct sql_body *body = &row->definition->body;
    char group[SQL_GROUP_SIZE];
    sql_body_group(body, group);

    for (int i = 0; i < COLUMNS; i++) row->values[i] = SQL_NULL;
    set_text(row, NAME, body->name);
    set_text(row, OWNER, body->owner);
    set_text(row, SOURCE, body->source);
    set_text(row, TARGET, body->target);
    set_text(row, GROUP, group);
    set_text(row, TEXT, body->text);
    if (row->grant.expires_ms)
        row->values[EXPIRES] = (struct sql_value){.integer = sql_time_of_record(row->grant.expires_ms)};

    if (ask_group(row, cluster, group, error)) return OE_INVALID;
    warn_of_expiry(row);
    set_failure(row);
    if (row->definition->is_paused) set_text(row, STATE, "paused");
    explain_waiting(row);
    return row->lacks_memory ? sql_fail_memory(error) : 0;
}

/* ---- the source ---- */

static int open_scan(const struct sql_relation *relation, const struct sql_scan_request *request,
                     struct sql_scan **out, struct sql_error *error) {
    struct listing_scan *scan = xmalloc(sizeof *scan);
    *scan = (struct listing_scan){{1}, request, {((const struct sql_listing *)relation)->cluster}};
    *out = &scan->base;
    return 0;
}

/* One at a time, since each takes some requests. */
static int read_row(struct sql_scan *base, int part, struct sql_rows *rows, struct sql_error *error) {
    struct listing_scan *scan = (struct listing_scan *)base;
    rows->n = 0;
    if (!scan->has_read && sql_definitions_read(&scan->definitions, error))
        return strcmp(error->state, "42501") ? OE_INVALID : 0;
    scan->has_read = true;
    if (scan->next == scan->definitions.all.n) return 0;

    const struct sql_definition *definition = scan->definitions.all.at[scan->next++];
    struct row row = {definition, definition->grant, .arena = rows->arena};
    if (fill_row(&row, scan->definitions.cluster, error)) return OE_INVALID;
    for (int i = 0; i < scan->request->columns_n; i++)
        rows->columns[i][0] = row.values[scan->request->columns[i]];
    rows->n = 1;
    return 0;
}

static void close_scan(struct sql_scan *base) {
    sql_definitions_free(&((struct listing_scan *)base)->definitions);
    free(base);
}

static const struct sql_source listing_source = {open_scan, read_row, close_scan};

void sql_listing_offer(struct sql_listing *listing, struct sql_tables *tables) {
    listing->relation = (struct sql_relation){SQL_SYSTEM_FIRST_OID + SQL_SYSTEM_TABLES,
                                              SQL_SYSTEM_SCHEMA,
                                              "queries",
                                              columns,
                                              COLUMNS,
                                              .source = &listing_source};
    listing->cluster = sql_tables_cluster(tables);
    sql_tables_offer(tables, &listing->relation);
}
