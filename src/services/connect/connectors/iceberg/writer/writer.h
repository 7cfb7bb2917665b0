/* Writes one topic to its table. It belongs to the task's thread, and calls block. Errors are those of
 * data/error.h; after one, the writer can only be closed.
 *
 * Each record becomes a row exactly once, however many writers the table has:
 *
 *   1. The batch has exactly the records from the position `base` to `position`.
 *   2. One commit adds its rows and stores `position`, and only to a version that has the position `base`.
 *   3. If the table has any other position, the batch is dropped, and the writer reads on from there. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_WRITER_WRITER_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_WRITER_WRITER_H

#include "services/connect/connectors/iceberg/maintenance/maintenance.h"
#include "services/connect/connectors/iceberg/position.h"
#include "services/connect/connectors/iceberg/writer/batch.h"
#include "services/connect/interfaces/sink.h"

#define ICEBERG_ON_NEW_TOPIC "iceberg.on-new-topic"

struct iceberg_writer {
    struct sink_task *task;
    char *topic;
    struct uuid topic_id;
    int partitions_n;

    struct iceberg_table table;
    struct iceberg_key_index index;
    struct iceberg_maintenance maintenance;

    /* What the batch builds on. */
    struct iceberg_base {
        char *position; /* as the table's property has it; NULL: it has none */
        int32_t schema_id, last_column_id, spec_id;
        bool has_rows;
    } base;
    struct iceberg_batch batch;
    struct iceberg_position position;
    int64_t due_ms;     /* monotonic time of the next commit; INT64_MAX: there is nothing to commit */
    bool has_scheduled; /* a commit, since the task began */
    bool has_new_misfits;
    VEC(int64_t) read_times; /* for upserts: the timestamp of each partition's last record; -1: not known */
    bool must_seek;          /* the task is not reading from `position`, so its records are ignored */

    /* For refusal.c: the paths of the fields that the catalog has refused, which are also the values; and,
     * while their batch is read again, where it has ended in each partition. */
    struct hashmap refused;
    VEC(int64_t) sifted_ends;

    /* What users are shown: the table as it was last loaded. */
    char *status;
    VEC(int64_t) stored_offsets;
    int64_t show_at_ms; /* monotonic; INT64_MAX: the group is up to date */
    bool cannot_pool;   /* the catalog has refused a spec without partitions */
    bool has_warned_of_misfit, has_warned_of_time;
    unsigned change_warnings;                    /* a bit for each that change_event.c has given */
    const struct connect_schema *checked_schema; /* the last in which it has looked for new columns */
};

/* ---- writer.c ---- */

/* shared: a table with only the members that all tables of the task share. Nothing is loaded yet. */
struct iceberg_writer *iceberg_writer_create(struct sink_task *task, const struct iceberg_table *shared,
                                             const char *topic);
void iceberg_writer_close(struct iceberg_writer *writer);

/* OE_MALFORMED: the record is bad, and the writer is as it was. If the task may continue, pass the record. */
int iceberg_writer_add(struct iceberg_writer *writer, const struct connect_record *record,
                       struct connect_error *error);
/* Moves the position past the record. */
void iceberg_writer_pass(struct iceberg_writer *writer, const struct connect_record *record);
/* Between two polls: commits if that is due, and seeks. */
int iceberg_writer_tick(struct iceberg_writer *writer, struct connect_error *error);

/* ---- show.c ---- */

/* After each use of the table: keeps what users are shown of it, and frees its metadata. That can take
 * megabytes, and a task may have a thousand tables. */
void iceberg_writer_unload(struct iceberg_writer *writer);
/* Commits the group's offsets if they have changed. The writer can still be used after an error. */
int iceberg_writer_show(struct iceberg_writer *writer, struct connect_error *error);

/* ---- commit.c ---- */

/* Commits what it has, if anything. Afterwards the batch is empty. */
int iceberg_writer_commit(struct iceberg_writer *writer, struct connect_error *error);
/* Starts an empty batch on the loaded version. The position stays as it is. */
int iceberg_writer_begin_batch(struct iceberg_writer *writer, struct connect_error *error);
/* Takes the loaded version's position, which may be for another id of the topic. OE_NOTFOUND: it has none. */
int iceberg_writer_read_position(struct iceberg_writer *writer, struct connect_error *error);

/* ---- refusal.c ---- */

/* After the catalog has refused the batch's commit with OE_MALFORMED and this *error. 0: drop the batch, and
 * read it again. OE_INVALID: it has no new field. OE_AGAIN: the catalog refuses other commits too. */
int iceberg_writer_find_refused(struct iceberg_writer *writer, struct connect_error *error);
/* Before each record, while there are sifted_ends: commits if the record lies beyond them. */
int iceberg_writer_commit_sifted(struct iceberg_writer *writer, const struct connect_origin *next,
                                 struct connect_error *error);

/* ---- tombstones.c; only for upserts ---- */

void iceberg_writer_note_time(struct iceberg_writer *writer, const struct connect_record *record);
/* In a commit, after the key index has matched the batch: gives the position its file of tombstones, or
 * none. */
int iceberg_writer_save_tombstones(struct iceberg_writer *writer, struct connect_error *error);

/* ---- resume.c ---- */

/* For each assignment, with the topic's n partitions: loads or creates the table, unless the topic is as it
 * was. The next tick seeks to the position. */
int iceberg_writer_resume(struct iceberg_writer *writer, const struct sink_position *assigned, int n,
                          struct connect_error *error);

/* ---- align.c ---- */

/* Sets the position to the start or the end of the logs. */
int iceberg_writer_start_position(struct iceberg_writer *writer, bool at_end, struct connect_error *error);
/* As follow_cut of struct connect_sink. It commits the batch, and then the position that it goes back to. */
int iceberg_writer_follow_cut(struct iceberg_writer *writer, int partition,
                              const struct position_check *check, struct connect_error *error);
/* The position was made in a topic with another id. It stays where this topic has the same history, and goes
 * back where that is known to end. Otherwise iceberg.on-new-topic decides. */
int iceberg_writer_follow_copy(struct iceberg_writer *writer, struct connect_error *error);

#endif
