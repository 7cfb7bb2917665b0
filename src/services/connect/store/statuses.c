#include "services/connect/store/statuses.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/sort.h"

#define CONNECTOR "status-connector-"
#define TASK "status-task-"
#define TOPIC "status-topic-"
#define OF_CONNECTOR ":connector-"

enum { RENEW_MS = 5000, STALE_MS = 20000 /* also outlasts the election of a leader */ };

static const char state_names[][12] = {"UNASSIGNED", "RUNNING", "PAUSED", "STOPPED", "FAILED", "RESTARTING"};

static const struct figure {
    char name[16];
    size_t place; /* in struct connect_progress */
} figures[] = {
    {"records", offsetof(struct connect_progress, records)},
    {"skipped", offsetof(struct connect_progress, skipped)},
    {"skipped_at_ms", offsetof(struct connect_progress, skipped_at_ms)},
    {"records_per_s", offsetof(struct connect_progress, records_per_s)},
    {"lag", offsetof(struct connect_progress, lag)},
    {"behind_bytes", offsetof(struct connect_progress, behind_bytes)},
    {"behind_ms", offsetof(struct connect_progress, behind_ms)},
    {"slot_bytes", offsetof(struct connect_progress, slot_bytes)},
    {"stalled_ms", offsetof(struct connect_progress, stalled_ms)},
    {"skipped_in_row", offsetof(struct connect_progress, skipped_in_row)},
    {"waiting", offsetof(struct connect_progress, schedule.waiting)},
    {"next_at_ms", offsetof(struct connect_progress, schedule.next_at_ms)},
    {"dead_letters", offsetof(struct connect_progress, schedule.dead_letters)},
    {"late_ms", offsetof(struct connect_progress, schedule.late_ms)},
    {"truncated", offsetof(struct connect_progress, truncated)},
    {"lost_at_ms", offsetof(struct connect_progress, lost_at_ms)},
};
enum { FIGURES = sizeof figures / sizeof *figures };

const char *connect_state_name(enum connect_state state) { return state_names[state]; }

static int64_t *figure_of(struct connect_progress *progress, const struct figure *figure) {
    return (int64_t *)((char *)progress + figure->place);
}

/* ---- connectors and tasks ---- */

static char *key_of(const char *connector, int task) {
    if (task == CONNECT_NO_TASK) return xasprintf(CONNECTOR "%s", connector);
    return xasprintf(TASK "%s-%d", connector, task);
}

bool connect_statuses_subject(const struct state_entry *entry, struct connect_subject *out) {
    const char *name = state_entry_name(entry, CONNECTOR);
    *out = (struct connect_subject){kstr_of(name), CONNECT_NO_TASK};
    if (name) return true;

    name = state_entry_name(entry, TASK);
    const char *dash = name ? strrchr(name, '-') : NULL;
    int64_t task;
    if (!dash || number_parse(kstr_of(dash + 1), 0, INT32_MAX, &task)) return false;
    *out = (struct connect_subject){{name, (int32_t)(dash - name)}, (int)task};
    return true;
}

bool connect_statuses_find(const struct state_table *table, const char *connector, int task,
                           struct arena *arena, struct connect_report *out) {
    char *key = key_of(connector, task);
    const struct state_entry *entry = state_table_get(table, key, "");
    free(key);

    *out = (struct connect_report){
        {.worker_id = "", .progress = CONNECT_NO_PROGRESS}, .revision = -1, .member_id = ""};
    const struct jvalue *value = entry ? connect_store_parse(entry->value, arena) : NULL;
    const char *worker_id = jvalue_text(jvalue_get(value, "worker_id"));
    if (!entry || !worker_id) return false;

    out->status.worker_id = worker_id;
    out->status.trace = jvalue_text(jvalue_get(value, "trace"));
    out->status.version = jvalue_text(jvalue_get(value, "version"));
    for (enum connect_state state = 0; state <= CONNECT_RESTARTING; state++)
        if (kstr_is(jvalue_kstr(jvalue_get(value, "state")), state_names[state])) out->status.state = state;
    out->is_stale = out->status.state == CONNECT_RUNNING && clock_mono_ms() - entry->written_ms > STALE_MS;

    const struct jvalue *note = connect_store_parse(entry->note, arena);
    out->member_id = jvalue_text(jvalue_get(note, "member")) ?: "";
    jvalue_integer(jvalue_get(note, "revision"), 0, INT64_MAX, &out->revision);
    for (const struct figure *figure = figures; figure < figures + FIGURES; figure++)
        jvalue_integer(jvalue_get(note, figure->name), 0, INT64_MAX,
                       figure_of(&out->status.progress, figure));
    out->status.progress.losses = loss_account_read(note);
    return true;
}

static void write_value(struct json *value, const struct connect_report *report) {
    connect_json_init(value);
    json_open(value, '{');
    json_text(value, "state", state_names[report->status.state]);
    json_text(value, "trace", report->status.trace);
    json_text(value, "worker_id", report->status.worker_id);
    json_int(value, "generation", report->generation);
    json_text(value, "version", report->status.version);
    json_close(value, '}');
}

static void write_note(struct json *note, const struct connect_report *report) {
    struct connect_progress progress = report->status.progress;
    connect_json_init(note);
    json_open(note, '{');
    json_text(note, "member", report->member_id);
    json_int(note, "revision", report->revision);
    for (const struct figure *figure = figures; figure < figures + FIGURES; figure++)
        if (*figure_of(&progress, figure) >= 0) json_int(note, figure->name, *figure_of(&progress, figure));
    loss_account_write(note, &progress.losses);
    json_close(note, '}');
}

static uint64_t hash_text(const char *text, uint64_t seed) {
    return text ? hash_bytes(text, strlen(text), seed) : seed + 1;
}

/* Each connector has its own moment in the period, so that not all are written at once. */
static bool needs_renewal(const struct state_entry *entry, const char *connector) {
    int64_t phase = (int64_t)(hash_text(connector, 0) % RENEW_MS);
    return (clock_mono_ms() + phase) / RENEW_MS > (entry->written_ms + phase) / RENEW_MS;
}

static uint64_t hash_both(const struct state_entry *entry, const struct connect_report *report) {
    const struct connect_status *status = &report->status;
    const int64_t numbers[] = {entry->offset, entry->timestamp, status->state, report->revision,
                               report->generation};

    uint64_t hash = hash_bytes(numbers, sizeof numbers, 0);
    hash = hash_bytes(&status->progress, sizeof status->progress, hash);
    hash = hash_text(status->worker_id, hash_text(status->version, hash));
    return hash_text(status->trace, hash_text(report->member_id, hash));
}

void connect_statuses_add(struct state_batch *records, const struct state_table *table, const char *connector,
                          int task, const struct connect_report *report, uint64_t *memo) {
    char *key = key_of(connector, task);
    const struct state_entry *entry = state_table_get(table, key, "");
    bool is_due = !entry || (report->status.state == CONNECT_RUNNING && needs_renewal(entry, connector));
    if (!is_due && memo && *memo == hash_both(entry, report)) {
        free(key);
        return;
    }

    struct json value, note;
    write_value(&value, report);
    write_note(&note, report);
    if (is_due || !kstr_is(entry->value, strbuf_str(&value.out)) ||
        !kstr_is(entry->note, strbuf_str(&note.out))) {
        state_batch_add(records, key, &value, &note);
        return;
    }

    if (memo) *memo = hash_both(entry, report);
    strbuf_free(&value.out);
    strbuf_free(&note.out);
    free(key);
}

/* ---- topics ---- */

/* A topic's name has no colon. */
const char *connect_statuses_topic_user(const struct state_entry *entry, struct kstr *topic) {
    const char *name = state_entry_name(entry, TOPIC);
    const char *colon = name ? strchr(name, ':') : NULL;
    if (!colon || strncmp(colon, OF_CONNECTOR, sizeof OF_CONNECTOR - 1) != 0) return NULL;

    *topic = (struct kstr){name, (int32_t)(colon - name)};
    return colon + sizeof OF_CONNECTOR - 1;
}

/* Null: the entry is not about a topic of this connector. */
static struct kstr topic_of(const struct state_entry *entry, const char *connector) {
    struct kstr topic;
    const char *user = connect_statuses_topic_user(entry, &topic);
    return user && !strcmp(user, connector) ? topic : KSTR_NULL;
}

bool connect_statuses_list_topics(const struct state_table *table, const char *connector, struct arena *arena,
                                  const char ***topics, int *n) {
    *n = 0;
    *topics = arena_calloc(arena, table->entries.count + 1, sizeof **topics);
    if (!*topics) return false;

    hashmap_each (const struct state_entry, entry, &table->entries) {
        struct kstr topic = topic_of(entry, connector);
        if (topic.len < 0) continue;

        const char *copy = arena_strndup(arena, topic.s, (size_t)topic.len);
        if (!copy) return false;
        (*topics)[(*n)++] = copy;
    }
    sort_values(*topics, *n);
    return true;
}

void connect_statuses_add_topic(struct state_batch *records, const struct state_table *table,
                                const char *connector, int task, const char *topic) {
    char *key = xasprintf(TOPIC "%s" OF_CONNECTOR "%s", topic, connector);
    if (state_table_get(table, key, "")) {
        free(key);
        return;
    }

    struct json value;
    connect_json_init(&value);
    json_open(&value, '{');
    json_open_member(&value, "topic", '{');
    json_text(&value, "name", topic);
    json_text(&value, "connector", connector);
    json_int(&value, "task", task);
    json_int(&value, "discoverTimestamp", clock_wall_ms());
    json_close(&value, '}');
    json_close(&value, '}');
    state_batch_add(records, key, &value, NULL);
}

void connect_statuses_add_deletion(struct state_batch *records, const struct state_table *table,
                                   const char *connector, bool only_topics) {
    hashmap_each (const struct state_entry, entry, &table->entries) {
        struct connect_subject subject;
        bool is_status = connect_statuses_subject(entry, &subject) && kstr_is(subject.connector, connector);
        if ((is_status && !only_topics) || topic_of(entry, connector).len >= 0)
            state_batch_add(records, xstrdup(entry->key.s), NULL, NULL);
    }
}
