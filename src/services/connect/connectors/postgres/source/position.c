/* Our offsets have two fields beyond Debezium's, which it ignores and does not write back. */
#include "services/connect/connectors/postgres/source/position.h"

#include <inttypes.h>

#include "base/json/value.h"
#include "services/connect/connectors/postgres/source/pgoutput.h"

#define OWN_COMMIT "ottla_commit_lsn"
#define OWN_FOREIGN "ottla_foreign_lsn"

enum { OFFSET_MEMORY = 4 << 20 };

static const struct {
    char kind;
    const char *name;
} operations[] = {
    {PGOUTPUT_INSERT, "INSERT"},
    {PGOUTPUT_UPDATE, "UPDATE"},
    {PGOUTPUT_DELETE, "DELETE"},
    {PGOUTPUT_TRUNCATE, "TRUNCATE"},
};
enum { OPERATIONS = sizeof operations / sizeof *operations };

/* Debezium leaves `snapshot` in the offset of a snapshot's last record. Old versions made it a boolean. */
static bool is_in_snapshot(const struct jvalue *json) {
    const struct jvalue *snapshot = jvalue_get(json, "snapshot");
    if (!jvalue_is(snapshot, J_TRUE) && !kstr_is(jvalue_kstr(snapshot), "INITIAL")) return false;

    return !jvalue_is(jvalue_get(json, "snapshot_completed"), J_TRUE) &&
           !jvalue_is(jvalue_get(json, "last_snapshot_record"), J_TRUE);
}

static int read_fields(const struct jvalue *json, struct cdc_position *position,
                       struct connect_error *error) {
    int64_t xid = 0, lsn = 0;
    const struct {
        const char *name;
        int64_t *value;
    } numbers[] = {
        {"lsn", &lsn},
        {"lsn_commit", &position->done_lsn},
        {"lsn_proc", &position->change_lsn},
        {"lsn_events_processed", &position->changes_at_lsn},
        {"txId", &xid},
        {"ts_usec", &position->time_us},
        {OWN_COMMIT, &position->commit_lsn},
        {OWN_FOREIGN, &position->foreign_lsn},
    };

    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        const struct jvalue *value = jvalue_get(json, numbers[i].name);
        if (!jvalue_is_absent(value) && !jvalue_integer(value, 0, INT64_MAX, numbers[i].value))
            return connect_fail(error, OE_INVALID, "The offset's %s must be a whole number from 0",
                                numbers[i].name);
    }
    if (!lsn && !position->done_lsn)
        return connect_fail(error, OE_INVALID, "An offset of this connector has lsn, lsn_commit or both");

    struct kstr operation = jvalue_kstr(jvalue_get(json, "messageType"));
    for (int i = 0; i < OPERATIONS; i++)
        if (kstr_is(operation, operations[i].name)) position->change_kind = operations[i].kind;

    position->xid = (uint32_t)xid;
    position->is_in_snapshot = is_in_snapshot(json);
    position->is_foreign = !jvalue_get(json, OWN_COMMIT);
    if (position->is_in_snapshot && !position->is_foreign) position->done_lsn = lsn;
    return 0;
}

int cdc_position_read(struct kstr offset, struct cdc_position *position, struct connect_error *error) {
    struct arena arena;
    struct jvalue json;
    int rc;
    *position = (struct cdc_position){0};

    arena_init(&arena, OFFSET_MEMORY);
    if (offset.len <= 0 || jvalue_parse(offset.s, (size_t)offset.len, &arena, &json, NULL) ||
        json.kind != J_OBJECT)
        rc = connect_fail(error, OE_INVALID, "An offset of this connector is a JSON object");
    else
        rc = read_fields(&json, position, error);

    arena_free(&arena);
    return rc;
}

const char *cdc_position_write(const struct cdc_position *position, struct arena *arena) {
    if (position->is_in_snapshot)
        return arena_printf(arena,
                            "{\"last_snapshot_record\":false,\"lsn\":%" PRId64 ",\"ts_usec\":%" PRId64
                            ",\"snapshot\":\"INITIAL\",\"snapshot_completed\":false,\"" OWN_COMMIT "\":0}",
                            position->done_lsn, position->time_us);

    /* Debezium resumes after the message at lsn_proc. Between transactions that is the last commit. */
    const char *operation = "COMMIT";
    int64_t lsn = position->done_lsn, at_lsn = 0;
    for (int i = 0; i < OPERATIONS; i++) {
        if (operations[i].kind != position->change_kind) continue;
        operation = operations[i].name;
        lsn = position->change_lsn;
        at_lsn = position->changes_at_lsn;
    }

    return arena_printf(arena,
                        "{\"lsn_proc\":%" PRId64 ",\"lsn_events_processed\":%" PRId64
                        ",\"messageType\":\"%s\",\"lsn_commit\":%" PRId64 ",\"lsn\":%" PRId64
                        ",\"txId\":%" PRIu32 ",\"ts_usec\":%" PRId64 ",\"" OWN_COMMIT "\":%" PRId64
                        ",\"" OWN_FOREIGN "\":%" PRId64 "}",
                        lsn, at_lsn, operation, position->done_lsn, lsn, position->xid, position->time_us,
                        position->commit_lsn, position->foreign_lsn);
}
