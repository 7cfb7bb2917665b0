/* Where a stream begins, and how its places are kept as the offsets of a group. The offset is the place's
 * `needed`, and its metadata has the rest:
 *
 *   seen=120 in=118 out=40 late=2 late_at=17 origin=1700000000000000 kept=… open=… … at:120:…
 *
 * `seen` comes first, because the group's coordinator reads it there to judge the query's progress. It
 * also reads the counts of odd records (kafka/diagnosis/commit_mark.h). The position at that offset comes
 * last (kafka/record/reader_position.h).
 *
 * One thread; blocks. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_POSITIONS_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_POSITIONS_H

#include "client/consumer/processor.h"
#include "services/sql/continuous/stream.h"

/* Sets the query's durations from the options of a statement (grammar.h). */
int sql_read_durations(const struct jvalue *statement, struct sql_stream_query *query,
                       struct sql_error *error);
/* Gives the stream all partitions, from "latest", "earliest", a timestamp, or an interval with "ago". */
int sql_stream_seek(struct sql_stream *stream, const char *start, struct sql_error *error);
/* Right after that: does the topic have records before the start? */
bool sql_stream_skips_records(const struct sql_stream *stream);
/* Likewise: may the first windows lack earlier records? It then fills in the notice. */
bool sql_stream_starts_midway(const struct sql_stream *stream, struct sql_error *notice);

/* Stores the places that have changed together with the rows of the tables' transaction. */
int sql_stream_commit(struct sql_stream *stream, struct processor *processor, struct sql_error *error);
/* Gives the stream these n partitions, at the group's offsets. partitions_n: so many have had an offset from
 * the beginning. */
int sql_stream_restore(struct sql_stream *stream, const char *group, const struct position *owned, int32_t n,
                       int partitions_n, struct sql_error *error);

/* What it lacks, as after somebody has reset the offset, is left as it is. */
struct sql_mark {
    int64_t seen, checked;
    struct sql_counts counts;
    struct sql_held held;
    int64_t origin_us, kept_us, open_us;
    struct sql_delay_mark delay;
};

void sql_mark_read(struct kstr metadata, int32_t partition, struct sql_mark *mark);

#endif
