#include "kafka/record/reader_position.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/number.h"
#include "base/prefix.h"
#include "base/search.h"
#include "kafka/record/record.h"

/* ---- making and moving one ---- */

struct reader_position reader_position_at(int64_t offset, int32_t epoch) {
    struct reader_position position = {.offset = offset};
    if (epoch >= 0 && offset > 0)
        position.epochs[position.epochs_n++] = (struct epoch_start){offset - 1, epoch};
    return position;
}

struct reader_position reader_position_in(const struct log_history *history, int64_t offset) {
    struct reader_position position = {.offset = offset, .first_tag = offset ? history->first_tag : NO_TAG};
    int32_t begun = lower_bound(i, history->epochs_n, log_history_at(history, i).offset < offset);

    for (int32_t i = begun > POSITION_EPOCHS ? begun - POSITION_EPOCHS : 0; i < begun; i++)
        position.epochs[position.epochs_n++] = log_history_at(history, i);
    return position;
}

struct epoch_start reader_position_last_epoch(const struct reader_position *position) {
    if (!position->epochs_n) return (struct epoch_start){.offset = -1, .epoch = -1};
    return position->epochs[position->epochs_n - 1];
}

void reader_position_enter(struct reader_position *position, struct epoch_start at) {
    struct epoch_start last = reader_position_last_epoch(position);
    if (at.epoch == last.epoch && !tags_contradict(at.tag, last.tag)) return;

    /* Epochs go back after a seek, or in batches of an older format, which have none. At the log start, the
     * same epoch may continue with another tag: the records that had the earlier one are gone. */
    if (at.epoch <= last.epoch || at.offset <= last.offset) position->epochs_n = 0;
    if (at.epoch < 0) return;

    if (position->epochs_n == POSITION_EPOCHS)
        memmove(position->epochs, position->epochs + 1,
                (size_t)--position->epochs_n * sizeof *position->epochs);
    position->epochs[position->epochs_n++] = at;
}

void reader_position_note_record(struct reader_position *position, const struct record *record) {
    position->has_checksum = true;
    position->checksum = reader_position_checksum(record);
    position->checksum_offset = record->offset;
}

void reader_position_move(struct reader_position *position, int64_t offset) {
    position->offset = offset;
    while (reader_position_last_epoch(position).offset >= offset && position->epochs_n)
        if (!--position->epochs_n) position->is_checked = false;
    if (position->checksum_offset >= offset) position->has_checksum = false;
    if (offset <= 0) position->first_tag = NO_TAG;
}

void reader_position_confirm(struct reader_position *position, const struct log_history *history) {
    /* The history has no epochs below the log start, and the position's own still show a later cut. */
    if (position->offset <= history->start) {
        if (position->first_tag == NO_TAG && position->offset) position->first_tag = history->first_tag;
        return;
    }

    struct reader_position confirmed = reader_position_in(history, position->offset);
    confirmed.has_checksum = position->has_checksum;
    confirmed.checksum = position->checksum;
    confirmed.checksum_offset = position->checksum_offset;
    *position = confirmed;
}

uint32_t reader_position_checksum(const struct record *record) {
    uint8_t timestamp[sizeof record->timestamp];
    put_i64(timestamp, record->timestamp);

    uint32_t crc = crc32c(0, timestamp, sizeof timestamp);
    if (record->key) crc = crc32c(crc, record->key, (size_t)record->key_len);
    if (record->value) crc = crc32c(crc, record->value, (size_t)record->value_len);
    if (record->headers_len) crc = crc32c(crc, record->headers, record->headers_len);
    return crc;
}

/* ---- comparing ---- */

static struct position_check fork_at(int64_t offset, const struct log_history *history, bool is_proven) {
    return (struct position_check){POSITION_FORKED, offset > history->start ? offset : history->start,
                                   is_proven};
}

/* The log has none of the position's epochs, and the oldest of them lies above the log start. */
static struct position_check compare_without_common_epoch(const struct epoch_start *oldest,
                                                          const struct log_history *history) {
    int32_t lower = log_history_floor(history, oldest->epoch - 1);
    int64_t lower_end = lower < 0 ? history->start : log_history_end_at(history, lower);
    if (lower_end < history->start) lower_end = history->start;

    /* With only an epoch to go by, this is Kafka's rule (KIP-320). A position with tags has as many epochs as
     * it can hold, so the logs have parted before anything that it remembers. */
    if (oldest->tag == NO_TAG && lower_end <= oldest->offset) return fork_at(lower_end, history, false);
    return (struct position_check){POSITION_UNKNOWN, lower_end < oldest->offset ? lower_end : oldest->offset};
}

/* A missing tag counts as lost only if an earlier epoch has or had one. Otherwise the log may be a copy from
 * Apache Kafka, which has none. */
static bool has_lost_tag(const struct log_history *history, int32_t index) {
    if (log_history_at(history, index).tag != NO_TAG) return false;
    while (index-- > 0)
        if (log_history_at(history, index).tag != NO_TAG) return true;
    return history->first_tag != NO_TAG;
}

struct position_check reader_position_compare(const struct reader_position *position,
                                              const struct log_history *history) {
    struct position_check same = {POSITION_SAME, position->offset};
    if (tags_contradict(position->first_tag, history->first_tag)) {
        int64_t start = history->start < position->offset ? history->start : position->offset;
        return (struct position_check){POSITION_UNRELATED, start, true};
    }
    if (position->offset <= history->start) return same;
    if (history->end == history->start) return fork_at(history->start, history, false);
    if (!position->epochs_n || !history->epochs_n)
        return position->offset <= history->end ? same
                                                : (struct position_check){POSITION_UNKNOWN, history->end};

    /* The logs agree up to the end of the newest epoch that both have. */
    int64_t read_to = position->offset;
    bool ends_with_tag = reader_position_last_epoch(position).tag != NO_TAG;
    for (int32_t i = position->epochs_n - 1; i >= 0; i--) {
        const struct epoch_start *read = &position->epochs[i];
        int32_t index = log_history_floor(history, read->epoch);
        struct epoch_start found =
            index < 0 ? (struct epoch_start){.epoch = -1} : log_history_at(history, index);

        /* The logs have parted, and the reader has read this earlier epoch from a log that had lost its tag.
         * The epoch may have been used again since. But a position that began as a bare offset has no tag
         * for its oldest epoch either. */
        bool was_read_whole = i > 0 || read->offset == 0;
        bool is_in_doubt = ends_with_tag && was_read_whole && read->tag == NO_TAG && found.tag != NO_TAG;
        if (found.epoch == read->epoch && !is_in_doubt && !tags_contradict(found.tag, read->tag)) {
            int64_t end = log_history_end_at(history, index);
            same.is_proven = read->tag != NO_TAG && found.tag != NO_TAG;
            if (end >= position->offset && read_to == position->offset) return same;

            /* The logs have parted. Without its tag, the log's epoch may be a later one of that number. */
            if (read->tag == NO_TAG || !has_lost_tag(history, index))
                return fork_at(end < read_to ? end : read_to, history, same.is_proven);
        }

        read_to = read->offset;
        if (read_to <= history->start) return fork_at(history->start, history, read->tag != NO_TAG);
    }
    return compare_without_common_epoch(&position->epochs[0], history);
}

/* ---- storing ---- */

struct kstr reader_position_format(const struct reader_position *position, char text[POSITION_TEXT_MAX]) {
    char *at = text, *end = text + POSITION_TEXT_MAX;
    at += snprintf(at, (size_t)(end - at), "at:%" PRId64, position->offset);
    if (position->first_tag != NO_TAG)
        at += snprintf(at, (size_t)(end - at), ":first:%" PRIx64, position->first_tag);
    if (position->has_checksum)
        at += snprintf(at, (size_t)(end - at), ":sum:%" PRId64 ".%" PRIx32, position->checksum_offset,
                       position->checksum);

    for (const struct epoch_start *e = position->epochs; e < position->epochs + position->epochs_n; e++)
        at += snprintf(at, (size_t)(end - at), ":%" PRId32 ".%" PRId64 ".%" PRIx64, e->epoch, e->offset,
                       e->tag);
    ASSERT(at < end);
    return (struct kstr){text, (int32_t)(at - text)};
}

/* These take something from the front of the text. false: it does not begin with that. */
static bool take_number(struct kstr *text, int64_t most, int64_t *number) {
    int32_t len = 0;
    while (len < text->len && text->s[len] >= '0' && text->s[len] <= '9') len++;
    if (number_parse((struct kstr){text->s, len}, 0, most, number)) return false;

    *text = (struct kstr){text->s + len, text->len - len};
    return true;
}

static bool take_hex(struct kstr *text, int digits_max, uint64_t *number) {
    static const char digits[] = "0123456789abcdef";
    int len = 0;
    *number = 0;
    for (const char *digit; len < text->len && len < digits_max; len++) {
        if (!(digit = memchr(digits, text->s[len], sizeof digits - 1))) break;
        *number = *number << 4 | (uint64_t)(digit - digits);
    }

    *text = (struct kstr){text->s + len, text->len - len};
    return len > 0;
}

static bool take_epoch(struct kstr *text, struct reader_position *position) {
    struct epoch_start last = reader_position_last_epoch(position), next;
    int64_t epoch;
    bool is_valid = kstr_skip(text, ":") && take_number(text, INT32_MAX, &epoch) && kstr_skip(text, ".") &&
                    take_number(text, position->offset - 1, &next.offset) && kstr_skip(text, ".") &&
                    take_hex(text, 16, &next.tag);
    if (!is_valid || epoch <= last.epoch || next.offset <= last.offset) return false;

    next.epoch = (int32_t)epoch;
    position->epochs[position->epochs_n++] = next;
    return true;
}

bool reader_position_parse(struct reader_position *position, struct kstr text) {
    struct reader_position parsed = {.offset = 0};
    if (!kstr_skip(&text, "at:") || !take_number(&text, INT64_MAX, &parsed.offset)) return false;
    if (kstr_skip(&text, ":first:") && !take_hex(&text, 16, &parsed.first_tag)) return false;

    if (kstr_skip(&text, ":sum:")) {
        uint64_t checksum;
        parsed.has_checksum = take_number(&text, parsed.offset - 1, &parsed.checksum_offset) &&
                              kstr_skip(&text, ".") && take_hex(&text, 8, &checksum);
        if (!parsed.has_checksum) return false;
        parsed.checksum = (uint32_t)checksum;
    }

    while (text.len)
        if (parsed.epochs_n == POSITION_EPOCHS || !take_epoch(&text, &parsed)) return false;
    *position = parsed;
    return true;
}

struct reader_position reader_position_of_commit(int64_t offset, int32_t epoch, struct kstr metadata) {
    const char *space = metadata.len > 0 ? memrchr(metadata.s, ' ', (size_t)metadata.len) : NULL;
    if (space) metadata = (struct kstr){space + 1, metadata.len - (int32_t)(space + 1 - metadata.s)};

    struct reader_position stored;
    if (!reader_position_parse(&stored, metadata) || stored.offset < offset)
        return reader_position_at(offset, epoch);
    reader_position_move(&stored, offset);
    return stored;
}
