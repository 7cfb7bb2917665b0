#include "services/sql/continuous/truncation.h"

#include "base/io/clock.h"

/* A log that was filled again up to the same end shows no other sign. */
enum { IDLE_CHECK_MS = 4000 };

int sql_check_truncation(struct sql_reader *reader, struct sql_read *read, int64_t read_to,
                         struct sql_error *error) {
    if (read->position.offset > read_to) reader_position_move(&read->position, read_to);
    if (read->position.offset < read_to) read->position = reader_position_at(read_to, -1);
    reader->position = &read->position;

    int64_t now_ms = clock_mono_ms();
    bool will_fetch = reader->next == read_to && reader->next < reader->to;
    bool is_shorter = reader->topic->partitions[reader->partition].end < read_to;
    bool is_due = !read->position.is_checked || is_shorter || now_ms - read->checked_ms >= IDLE_CHECK_MS;
    if (will_fetch || is_due) read->checked_ms = now_ms;
    return is_due && !will_fetch && read_to ? sql_reader_check(reader, error) : 0;
}
