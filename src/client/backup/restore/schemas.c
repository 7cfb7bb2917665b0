/* A schema is registered before the first record that uses it. But the registry and the producer have clocks
 * of their own, so a cut by time may keep the record and lose its schema.
 *
 * Usually no schema is registered behind the cut, and nothing is read here. Otherwise the records since the
 * point before are searched for the ids of those schemas. */
#include "client/backup/restore/schemas.h"

#include "base/json/value.h"
#include "base/sort.h"
#include "kafka/record/record.h"

/* The schema registry's wire format: magic bytes, and the length of the prefix that holds an id. */
enum { ID_MAGIC = 0, ID_PREFIX = 5, GUID_MAGIC = 1 };

struct registration {
    int32_t id;
    int64_t end;           /* the offset after its batch in _schemas */
    atomic_bool is_needed; /* by a record that is kept */
};

struct late_schemas {
    const struct plan *plan;
    VEC(struct registration) registrations; /* by id; only the first of each */
    VEC(struct plan_piece *) pieces;        /* to search */
    atomic_bool needs_all;                  /* a record names its schema in a way that is not compared here */
};

typedef void record_visitor(struct backup_worker *worker, struct late_schemas *late, const uint8_t *batch,
                            const struct record *record);

/* Visits the piece's records in the batches below `to`. Records that cannot be decoded use no schema. */
static void visit_records(struct backup_worker *worker, struct late_schemas *late, struct plan_piece *piece,
                          int64_t to, record_visitor *visit) {
    if (plan_read_piece(worker, late->plan, piece)) return;

    struct codec *codec = codec_create();
    const uint8_t *batch = worker->buffer + piece->at, *end = batch + piece->len;
    for (; batch < end && batch_last_offset(batch) < to; batch += batch_size(batch)) {
        struct record_iter records;
        struct record record;
        if (batch_is_control(batch)) continue;

        int err = record_iter_start(&records, codec, batch, (size_t)batch_size(batch), POINT_OBJECT_MAX);
        while (!err && record_iter_next(&records, &record) > 0) visit(worker, late, batch, &record);
        record_iter_end(&records);
    }
    codec_destroy(codec);
}

/* ---- the schemas behind the cut ---- */

static void note_registration(struct backup_worker *worker, struct late_schemas *late, const uint8_t *batch,
                              const struct record *record) {
    struct arena *arena = &worker->admin.arena;
    struct jvalue value;
    int64_t id;
    arena_reset(arena);
    if (!record->value ||
        jvalue_parse((const char *)record->value, (size_t)record->value_len, arena, &value, NULL))
        return;

    if (jvalue_get(&value, "schema") && jvalue_integer(jvalue_get(&value, "id"), 1, INT32_MAX, &id))
        vec_push(&late->registrations, (struct registration){(int32_t)id, batch_last_offset(batch) + 1});
}

/* A schema keeps its id when it is registered under another subject. */
static void list_late_schemas(struct backup *backup, struct late_schemas *late, struct plan_log *schemas) {
    point_each (piece, &schemas->pieces)
        visit_records(&backup->main, late, piece, INT64_MAX, note_registration);
    sort_by_two(late->registrations.at, late->registrations.n, id, end);

    int kept = 0;
    int32_t previous = 0;
    point_each (registration, &late->registrations) {
        bool is_first = registration->id != previous;
        previous = registration->id;
        if (is_first && registration->end > schemas->cut.at) late->registrations.at[kept++] = *registration;
    }
    late->registrations.n = kept;
}

/* ---- the records that use them ---- */

static void note_prefix(struct late_schemas *late, const uint8_t *bytes, int32_t len) {
    if (len < ID_PREFIX || bytes[0] != ID_MAGIC) return;

    int32_t id = get_i32(bytes + 1);
    struct registration *found = sorted_find(late->registrations.at, late->registrations.n, id, id);
    if (found) found->is_needed = true;
}

static void note_use(struct backup_worker *worker, struct late_schemas *late, const uint8_t *batch,
                     const struct record *record) {
    note_prefix(late, record->key, record->key_len);
    note_prefix(late, record->value, record->value_len);

    struct record_header header;
    const uint8_t *at = record->headers;
    int32_t left = record->header_count;
    while (record_next_header(&at, record->headers + record->headers_len, &left, &header)) {
        struct kstr name = {header.key, header.key_len};
        if (!kstr_is(name, "__key_schema_id") && !kstr_is(name, "__value_schema_id")) continue;

        const uint8_t *prefix = header.value;
        note_prefix(late, prefix, header.value_len);
        if (header.value_len > 0 && prefix[0] == GUID_MAGIC) late->needs_all = true;
    }
}

static void search_piece(struct backup_worker *worker, void *arg, int index) {
    struct late_schemas *late = arg;
    struct plan_piece *piece = late->pieces.at[index];
    visit_records(worker, late, piece, piece->log->cut.at, note_use);
    worker->backup->done++;
}

static int search_kept_records(struct backup *backup, struct late_schemas *late,
                               const struct plan_log *schemas) {
    const struct plan *plan = late->plan;
    for (struct plan_log *log = plan->logs; log < plan->logs + plan->logs_n; log++) {
        point_each (piece, &log->pieces) {
            if (log != schemas && piece->may_cut && piece->object->base < log->cut.at)
                vec_push(&late->pieces, piece);
        }
    }
    return backup_run_tasks(backup, "finding schemas", late->pieces.n, search_piece, late, late->pieces.n);
}

int restore_schemas_keep_needed(struct backup *backup, struct plan *plan) {
    const struct plan_topic *topic = plan_find_topic(plan, BACKUP_SCHEMAS_TOPIC);
    struct plan_log *schemas = topic ? topic->logs : NULL;
    if (!schemas || schemas->cut.at == schemas->cut.end) return 0;

    struct late_schemas late = {plan};
    list_late_schemas(backup, &late, schemas);
    int status = backup->failed ? BACKUP_FAILED : 0;
    if (!status && late.registrations.n) status = search_kept_records(backup, &late, schemas);

    const struct registration *last = NULL;
    point_each (registration, &late.registrations) {
        bool is_needed = registration->is_needed || late.needs_all;
        if (is_needed && (!last || registration->end > last->end)) last = registration;
    }
    if (!status && last) {
        backup_warn(
            backup,
            "'%s' continues past that time, up to the schema with the id %d, because restored records "
            "may need it",
            BACKUP_SCHEMAS_TOPIC, last->id);
        schemas->cut.at = last->end;
    }

    vec_free(&late.registrations);
    vec_free(&late.pieces);
    return status;
}

/* The topic that was saved, as when a cluster gets some of its own topics back, has the same ids. */
static void warn_of_other_schemas(struct backup *backup, const struct point *point) {
    char *names[] = {BACKUP_SCHEMAS_TOPIC};
    struct admin *admin = &backup->main.admin;
    struct metadata_response response;

    int status = admin_metadata(admin, names, 1, &response);
    if (status || response.topics_n != 1 || response.topics->error_code) return;

    const struct point_topic *saved = point_find_topic(point, BACKUP_SCHEMAS_TOPIC);
    bool is_same = saved ? uuid_equal(&saved->id, &response.topics->topic_id)
                         : kstr_is(response.cluster_id, point->cluster_id);
    bool had_none = !saved && !point->selection.topics && !(point->selection.without & BACKUP_SCHEMAS);
    if (!is_same && !had_none)
        backup_warn(backup, "this cluster has its own '" BACKUP_SCHEMAS_TOPIC "', so the schema ids in the "
                            "restored records may name other schemas here, and the records may be misread");
}

void restore_schemas_warn_if_left_out(struct backup *backup, const struct plan *plan) {
    const struct point *point = &plan->point;
    const struct plan_topic *topic = plan_find_topic(plan, BACKUP_SCHEMAS_TOPIC);
    bool is_restored = topic && !strcmp(topic->name, BACKUP_SCHEMAS_TOPIC);
    if (is_restored) return;
    if (plan->options->selection.without & BACKUP_SCHEMAS) {
        warn_of_other_schemas(backup, point);
        return;
    }

    bool is_saved =
        point_find_topic(point, BACKUP_SCHEMAS_TOPIC) || point_find_topic(&plan->next, BACKUP_SCHEMAS_TOPIC);
    const char *why = NULL;
    if (topic)
        why = "'" BACKUP_SCHEMAS_TOPIC "' gets another name";
    else if (is_saved && !backup_selects(&plan->options->selection, BACKUP_SCHEMAS_TOPIC))
        why = "--topics does not match '" BACKUP_SCHEMAS_TOPIC "'";
    else if (!is_saved && (point->selection.topics || point->selection.without & BACKUP_SCHEMAS))
        why = "the backup was made without '" BACKUP_SCHEMAS_TOPIC "'";

    if (why)
        backup_warn(backup,
                    "no schemas are restored, because %s. Records that use one can be decoded only if this "
                    "cluster has it under the same id; `--without schemas` silences this",
                    why);
}
