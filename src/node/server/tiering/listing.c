/* What the store has of a partition, whatever __remote_log_metadata says. A manifest is written last and
 * deleted first, so it proves that its segment is complete. Backups in the same folder have none. */
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/objects/store.h"
#include "kafka/record/log_history.h"
#include "kafka/remote/record.h"
#include "node/server/node.h"
#include "node/server/tiering/internal.h"

#define OWN_FOLDER "tiering/"

char *tiering_own_name(const struct tiering *t, char name[OWN_NAME_MAX], const char *rest, ...) {
    int len = snprintf(name, OWN_NAME_MAX, OWN_FOLDER "%s/", t->node->cluster_id);

    /* A cluster's id may be any text. */
    for (int i = sizeof OWN_FOLDER - 1; i < len - 1; i++)
        if (!isalnum((unsigned char)name[i]) && name[i] != '-') name[i] = '_';

    va_list arguments;
    va_start(arguments, rest);
    vsnprintf(name + len, (size_t)(OWN_NAME_MAX - len), rest, arguments);
    va_end(arguments);
    return name;
}

static int note_manifest(void *arg, const struct object_entry *entry) {
    struct stored_segment_ids *segments = arg;
    struct stored_segment_id found;
    if (remote_name_parse(entry->name, REMOTE_MANIFEST, &found.start_offset, &found.id))
        vec_push(segments, found);
    return 0;
}

int tiering_list_segments(struct tiering *t, const struct remote_partition *of,
                          struct stored_segment_ids *segments, struct strbuf *problem) {
    char folder[REMOTE_KEY_MAX];
    remote_folder(of->topic, &of->topic_id, of->partition, folder);

    int err = object_store_list(t->store, folder, OBJECT_LIST_ALL, note_manifest, segments, problem);
    if (!err) strbuf_reset(problem);
    return err;
}

struct remote_segment stored_segment(const struct remote_partition *of, const struct stored_segment_id *id) {
    return (struct remote_segment){.topic = of->topic,
                                   .topic_id = of->topic_id,
                                   .partition = of->partition,
                                   .id = id->id,
                                   .start_offset = id->start_offset};
}

int tiering_read_manifest(struct tiering *t, struct remote_segment *segment, struct arena *arena,
                          struct strbuf *problem) {
    char key[REMOTE_KEY_MAX], name[REMOTE_NAME_MAX];
    struct strbuf text;
    strbuf_init(&text, REMOTE_MANIFEST_MAX);
    remote_name(remote_key(segment, key), REMOTE_MANIFEST, name);

    int err = object_store_get_all(t->store, name, &text, problem);
    if (err == OE_NOTFOUND) strbuf_reset(problem);
    if (!err && (err = remote_manifest_read_segment(strbuf_str(&text), text.len, arena, segment)))
        strbuf_addf(problem,
                    "records from offset %lld on may be in a segment that " REMOTE_METADATA_TOPIC
                    " does not list, and whose manifest cannot be read. Nothing is copied or deleted until "
                    "you restore or remove %s",
                    (long long)segment->start_offset, name);
    strbuf_free(&text);
    return err;
}

bool stored_contradicts_log(const struct remote_segment *segment, const struct lineage *log, int64_t offset) {
    struct log_history stored;
    log_history_parse(&stored, segment->history);
    if (offset < segment->start_offset) offset = segment->start_offset;

    for (int i = 0; i < log->n; i++) {
        int32_t index = log_history_floor(&stored, log->at[i].epoch);
        if (index < 0) continue;

        struct epoch_start its = log_history_at(&stored, index);
        if (its.offset > offset) break;
        if (its.epoch == log->at[i].epoch && tags_contradict(its.tag, log->at[i].tag)) return true;
    }
    return false;
}

int tiering_list_again(struct tiering *t, struct remote_segment *segment, struct strbuf *problem) {
    enum remote_state state;

    /* A former leader may be doing the same. */
    int err = metadata_read(t, &segment->topic_id, segment->partition, clock_mono_ns(), problem);
    if (err) return err;
    bool is_known =
        !remote_segments_state(t->segments, &segment->topic_id, segment->partition, &segment->id, &state);

    segment->broker_id = t->node->id;
    segment->event_ms = clock_wall_ms();
    segment->state = REMOTE_COPY_STARTED;
    if (!is_known) err = metadata_write(t, segment, problem);

    segment->state = REMOTE_COPY_FINISHED;
    if (!err && (!is_known || state == REMOTE_COPY_STARTED)) err = metadata_write(t, segment, problem);
    return err;
}
