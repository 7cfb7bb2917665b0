/* The commands that only read: list, describe, offsets and plugins. */
#include <stdio.h>

#include "base/json/member.h"
#include "base/time/date.h"
#include "cli/connector/commands.h"
#include "cli/connector/status.h"
#include "cli/output.h"
#include "cli/terminal.h"

enum { CAUSE_IN_LIST = 300 }; /* bytes */

bool connector_print_json(const struct connect_api *api, const struct jvalue *value) {
    if (!api->c->json) return false;

    struct json j;
    json_init(&j);
    json_value(&j, NULL, value);
    json_print(&j);
    return true;
}

int connector_tell_failure(struct connect_api *api, const char *name, const char *cause) {
    fflush(stdout);
    return cli_fail("%s has failed: %s; once that is fixed: `ottla connector restart %s`", name, cause,
                    format_shell_word(&api->arena, kstr_of(name)));
}

void connector_print_warnings(const struct jvalue *answer) {
    const struct jvalue *warnings = jvalue_get(answer, "warnings");

    fflush(stdout);
    for (uint32_t i = 0; i < jvalue_count(warnings); i++)
        fprint_escaped(stderr, "warning: %s\n", jvalue_text(jvalue_item(warnings, i)) ?: "");
}

/* ---- cells ---- */

static void add_bytes(struct table *t, int64_t bytes) {
    char text[24];
    table_add(t, "%s", bytes < 0 ? "-" : format_bytes(text, (double)bytes));
}

/* A sink is behind by records, a source by bytes. */
static void add_lag(struct table *t, const struct connector_summary *summary) {
    if (summary->lag >= 0)
        table_add_known(t, summary->lag);
    else
        add_bytes(t, summary->behind_bytes);
}

static void add_short_cause(struct table *t, const char *cause) {
    size_t len = strcspn(cause, "\n");
    if (len > CAUSE_IN_LIST) len = CAUSE_IN_LIST;
    while (len && (cause[len] & 0xc0) == 0x80) len--;

    if (*cause)
        table_add(t, "%.*s%s", (int)len, cause, cause[len] ? "…" : "");
    else
        table_add(t, "-");
}

static void add_compact(struct table *t, const struct jvalue *value) {
    struct json j;
    json_init(&j);
    json_value(&j, NULL, value);
    table_add(t, "%s", strbuf_str(&j.out));
    strbuf_free(&j.out);
}

static void write_summary(struct json *j, const struct connector_summary *summary) {
    json_text(j, "state", summary->state);
    json_text(j, "cause", *summary->cause ? summary->cause : NULL);
    json_int_or_nil(j, "records", summary->records);
    json_int_or_nil(j, "skipped", summary->skipped);
    json_int_or_nil(j, "records_per_second", summary->records_per_s);
    json_int_or_nil(j, "lag", summary->lag);
    json_int_or_nil(j, "behind_bytes", summary->behind_bytes);
    json_int_or_nil(j, "slot_bytes", summary->slot_bytes);
    if (summary->waiting < 0) return;

    json_int_or_nil(j, "waiting", summary->waiting);
    json_int_or_nil(j, "next_at", summary->next_at_ms);
    json_int_or_nil(j, "late_ms", summary->late_ms);
    json_int_or_nil(j, "dead_letters", summary->dead_letters);
}

static const char *without_package(const char *class_name) {
    const char *dot = strrchr(class_name, '.');
    return dot ? dot + 1 : class_name;
}

/* ---- list ---- */

int connector_list(struct connect_api *api) {
    static const char *const headings[] = {"CONNECTOR", "TYPE",       "CLASS", "STATE",
                                           "-TASKS",    "-RECORDS/S", "-LAG",  "CAUSE"};
    const struct jvalue *all = connect_api_ask(api, "GET", CONNECTORS_WITH_PROGRESS "&expand=info", NULL);
    if (!all) return connect_api_fail(api);

    struct listing list;
    const struct jmember *one;
    listing_init(&list, headings, sizeof headings / sizeof *headings);
    for (size_t i = 0; (one = jvalue_member_at(all, i)); i++) {
        const struct jvalue *status = jvalue_get(&one->value, "status");
        const struct jvalue *config = jvalue_get(jvalue_get(&one->value, "info"), "config");
        const char *class_name = jvalue_text_or_empty(config, "connector.class");
        struct connector_summary summary = connector_summarize(status);

        listing_begin_row(&list);
        listing_str(&list, "name", jvalue_kstr(&one->name));
        listing_text(&list, "type", jvalue_text_or_empty(status, "type"));

        table_add(&list.table, "%s", without_package(class_name));
        table_add(&list.table, "%s", summary.state);
        table_add(&list.table, "%d/%d", summary.tasks_running, summary.tasks);
        table_add_known(&list.table, summary.records_per_s);
        add_lag(&list.table, &summary);
        add_short_cause(&list.table, summary.cause);

        json_text(&list.json, "class", class_name);
        json_int(&list.json, "tasks", summary.tasks);
        json_int(&list.json, "tasks_running", summary.tasks_running);
        write_summary(&list.json, &summary);
    }
    listing_print(&list, api->c->json);
    return 0;
}

/* ---- describe ---- */

static void print_tasks(const struct jvalue *tasks) {
    static const char *const headings[] = {"-TASK",    "STATE",      "WORKER", "-RECORDS",
                                           "-SKIPPED", "-RECORDS/S", "-LAG",   "-SLOT"};
    struct table t;
    table_init(&t, headings, sizeof headings / sizeof *headings);
    for (uint32_t i = 0; i < jvalue_count(tasks); i++) {
        const struct jvalue *task = jvalue_item(tasks, i);
        struct connector_summary summary = connector_summarize_task(task);
        const char *worker = jvalue_text_or_empty(task, "worker_id");

        add_compact(&t, jvalue_get(task, "id"));
        table_add(&t, "%s", summary.state);
        table_add(&t, "%s", *worker ? worker : "-");
        table_add_known(&t, summary.records);
        table_add_known(&t, summary.skipped);
        table_add_known(&t, summary.records_per_s);
        add_lag(&t, &summary);
        add_bytes(&t, summary.slot_bytes);
    }
    putchar('\n');
    table_print(&t);

    for (uint32_t i = 0; i < jvalue_count(tasks); i++) {
        const char *cause = jvalue_text_or_empty(jvalue_item(tasks, i), "trace");
        if (*cause) print_escaped("task %u: %s\n", i, cause);
    }
}

static void print_tables(const struct jvalue *tables) {
    static const char *const headings[] = {"TABLE", "-ROWS", "-FILES", "-SIZE", "LAST-COMMIT", "-MISFITS"};
    if (jvalue_is(tables, J_NULL))
        puts("\ntables: not known, because the offsets of its group cannot be read");
    if (!jvalue_count(tables)) return;

    struct table t;
    bool has_misfits = false;
    table_init(&t, headings, sizeof headings / sizeof *headings);
    for (uint32_t i = 0; i < jvalue_count(tables); i++) {
        struct iceberg_status table = connector_read_table(jvalue_item(tables, i));
        char date[DATE_TEXT];

        table_add(&t, "%s", table.table);
        table_add_known(&t, table.rows);
        table_add_known(&t, table.files);
        add_bytes(&t, table.bytes);
        table_add(&t, "%s", table.commit_ms < 0 ? "-" : date_utc(table.commit_ms, date));
        table_add_known(&t, table.misfits);
        has_misfits |= table.misfits > 0;
    }
    putchar('\n');
    table_print(&t);
    if (has_misfits)
        puts("A misfit has a value that fits no column. Find them with: WHERE _json IS NOT NULL");
}

static void print_config(const struct jvalue *config) {
    static const char *const headings[] = {"KEY", "VALUE"};
    struct table t;
    const struct jmember *setting;
    table_init(&t, headings, 2);
    for (size_t i = 0; (setting = jvalue_member_at(config, i)); i++) {
        table_adds(&t, jvalue_kstr(&setting->name));
        table_adds(&t, jvalue_kstr(&setting->value));
    }
    putchar('\n');
    table_print(&t);
}

static void print_schedule(const struct connector_summary *summary, const struct jvalue *config,
                           struct arena *arena) {
    char count[COUNT_TEXT], date[DATE_TEXT], duration[DURATION_TEXT];
    printf("waiting: %s\n", format_count(count, summary->waiting, "record"));
    if (summary->next_at_ms >= 0) printf("next: %s\n", date_utc(summary->next_at_ms, date));
    if (summary->late_ms > 0)
        printf("late by: %s\n", format_duration(duration, summary->late_ms));
    else
        printf("late by: %s\n", summary->lag ? "not known until the input is read" : "nothing");

    const char *input = jvalue_text_or_empty(config, "input.topic");
    const char *letters = *input ? arena_printf(arena, "%s.dlq", input)
                                 : arena_printf(arena, "%s.later.dlq", jvalue_text_or_empty(config, "topic"));
    printf("dead letters: %lld", (long long)summary->dead_letters);
    if (summary->dead_letters > 0 && letters)
        print_escaped("; their headers say why: `ottla consume %s -e -f json`",
                      format_shell_word(arena, kstr_of(letters)));
    putchar('\n');
}

static void print_description(const struct jvalue *status, const struct jvalue *config,
                              const struct jvalue *topics, struct arena *arena) {
    const struct jvalue *own = jvalue_get(status, "connector"), *tasks = jvalue_get(status, "tasks");
    const char *host = jvalue_text_or_empty(own, "pinned_host"), *cause = jvalue_text_or_empty(own, "trace");

    print_escaped("%s: %s, %s\n", jvalue_text_or_empty(status, "name"), jvalue_text_or_empty(status, "type"),
                  connector_summarize(status).state);
    if (*cause) print_escaped("%s\n", cause);
    if (*host) print_escaped("uses files on the host %s\n", host);

    /* A stopped connector has no task to show it. */
    char size[24];
    int64_t slot_bytes = connector_summarize_task(own).slot_bytes;
    if (slot_bytes >= 0) printf("its replication slot holds %s\n", format_bytes(size, (double)slot_bytes));

    for (uint32_t i = 0; i < jvalue_count(topics); i++)
        print_escaped("%s%s", i ? ", " : "topics: ", jvalue_text(jvalue_item(topics, i)) ?: "");
    if (jvalue_count(topics)) putchar('\n');

    struct connector_summary summary = connector_summarize(status);
    if (summary.waiting >= 0) print_schedule(&summary, config, arena);
    if (jvalue_count(tasks)) print_tasks(tasks);
    print_tables(jvalue_get(status, "tables"));
    print_config(config);
}

int connector_describe(struct connect_api *api) {
    const char *name = api->c->args[0];
    const struct jvalue *status =
        connect_api_ask_about(api, "GET", name, CONNECTOR_WITH_PROGRESS "&expand=warnings", NULL);
    const struct jvalue *config = status ? connect_api_ask_about(api, "GET", name, "/config", NULL) : NULL;
    const struct jvalue *used = config ? connect_api_ask_about(api, "GET", name, "/topics", NULL) : NULL;
    if (!used) return connect_api_fail(api);

    const struct jvalue *topics = jvalue_get(jvalue_get(used, name), "topics");
    struct connector_summary summary = connector_summarize(status);
    if (api->c->json) {
        struct json j;
        json_init(&j);
        json_open(&j, '{');
        json_text(&j, "name", name);
        write_summary(&j, &summary);
        json_value(&j, "status", status);
        json_value(&j, "topics", topics);
        if (jvalue_get(status, "tables")) json_value(&j, "tables", jvalue_get(status, "tables"));
        json_value(&j, "config", config);
        json_close(&j, '}');
        json_print(&j);
    } else {
        print_description(status, config, topics, &api->arena);
        connector_print_warnings(status);
    }
    return connector_is(&summary, "FAILED") ? connector_tell_failure(api, name, summary.cause) : 0;
}

/* ---- offsets ---- */

int connector_show_offsets(struct connect_api *api) {
    static const char *const headings[] = {"PARTITION", "OFFSET"};
    const struct jvalue *answer = connect_api_ask_about(api, "GET", api->c->args[0], "/offsets", NULL);
    if (!answer) return connect_api_fail(api);
    if (connector_print_json(api, answer)) return 0;

    const struct jvalue *offsets = jvalue_get(answer, "offsets");
    struct table t;
    table_init(&t, headings, 2);
    for (uint32_t i = 0; i < jvalue_count(offsets); i++) {
        add_compact(&t, jvalue_get(jvalue_item(offsets, i), "partition"));
        add_compact(&t, jvalue_get(jvalue_item(offsets, i), "offset"));
    }
    table_print(&t);
    return 0;
}

/* ---- plugins ---- */

static void print_classes(const struct jvalue *plugins) {
    static const char *const headings[] = {"TYPE", "CLASS"};
    struct table t;
    table_init(&t, headings, 2);
    for (uint32_t i = 0; i < jvalue_count(plugins); i++) {
        table_add(&t, "%s", jvalue_text_or_empty(jvalue_item(plugins, i), "type"));
        table_add(&t, "%s", jvalue_text_or_empty(jvalue_item(plugins, i), "class"));
    }
    table_print(&t);
}

/* The keys of low importance are those that have no effect here. */
static void print_keys(const struct jvalue *keys, bool wants_all) {
    static const char *const headings[] = {"KEY", "DEFAULT", "MEANING"};
    struct table t;
    table_init(&t, headings, 3);
    for (uint32_t i = 0; i < jvalue_count(keys); i++) {
        const struct jvalue *key = jvalue_item(keys, i);
        const char *standard = jvalue_text_or_empty(key, "default_value");
        if (!wants_all && !strcmp(jvalue_text_or_empty(key, "importance"), "LOW")) continue;
        if (jvalue_is(jvalue_get(key, "required"), J_TRUE)) standard = "(required)";

        table_add(&t, "%s", jvalue_text_or_empty(key, "name"));
        table_add(&t, "%s", *standard ? standard : "-");
        table_add(&t, "%s", jvalue_text_or_empty(key, "documentation"));
    }
    table_print(&t);
}

int connector_plugins(struct connect_api *api) {
    const struct cli *c = api->c;
    bool wants_all = cli_has(c, "all");
    const char *path = wants_all ? "/connector-plugins?connectorsOnly=false" : "/connector-plugins";
    if (c->args_n)
        path = arena_printf(&api->arena, "/connector-plugins/%s/config", connect_api_encode(api, c->args[0]));
    if (!path) return cli_fail("out of memory");

    const struct jvalue *answer = connect_api_ask(api, "GET", path, NULL);
    if (!answer) return connect_api_fail(api);
    if (connector_print_json(api, answer)) return 0;

    if (c->args_n)
        print_keys(answer, wants_all);
    else
        print_classes(answer);
    return 0;
}
