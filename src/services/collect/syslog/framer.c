/* Each message either has its length in front, "11 <13>a text\n", or ends with a line feed.
 *
 * A message without a priority may begin with a number too, and taking that for a length would join the
 * messages after it. So a number is a length only before "<", or if the last message had one.
 *
 * Some senders, such as Python's SysLogHandler, end a message with a NUL, and others have NULs in their
 * texts. So a NUL is an end if a priority follows it, or nothing yet. */
#include "services/collect/syslog/framer.h"

#include "services/collect/syslog/scan.h"

enum { COUNT_DIGITS = 9, UTF8_MAX = 4 };

struct kstr syslog_frame_trim(struct kstr text) {
    while (text.len > 0) {
        char last = text.s[text.len - 1];
        if (last != '\n' && last != '\r' && last != '\0') break;
        text.len--;
    }
    return text;
}

/* Takes the length, if there is one. false: more bytes must tell. */
static bool read_count(struct syslog_framer *framer, struct kstr *bytes, bool has_ended) {
    struct kstr rest = *bytes;
    int count;

    if (scan_is_at(rest, '0') || !scan_number(&rest, 1, COUNT_DIGITS, &count)) return true;
    bool has_blank = scan_char(&rest, ' ');
    if (!rest.len) return has_ended;

    if (has_blank && (framer->was_counted || scan_is_at(rest, '<'))) {
        framer->counted_left = count;
        *bytes = rest;
    }
    return true;
}

/* The length of the message at the front, without its end; -1: no end is among the first `limit` bytes. */
static int32_t find_end(struct kstr bytes, int32_t limit) {
    const char *feed = memchr(bytes.s, '\n', (size_t)limit);
    const char *stop = feed ? feed : bytes.s + limit;

    for (const char *nul = bytes.s; (nul = memchr(nul, '\0', (size_t)(stop - nul))); nul++)
        if (nul + 1 == bytes.s + bytes.len || nul[1] == '<') return (int32_t)(nul - bytes.s);
    return feed ? (int32_t)(feed - bytes.s) : -1;
}

/* How many bytes the rest of the current message has, with its end; -1: more than a frame, or than there
 * are. */
static int32_t measure_rest(const struct syslog_framer *framer, struct kstr bytes, bool has_ended) {
    int32_t in_reach = bytes.len < SYSLOG_FRAME_MAX ? bytes.len : SYSLOG_FRAME_MAX;

    if (framer->counted_left) {
        if (framer->counted_left <= in_reach) return framer->counted_left;
    } else {
        int32_t end = find_end(bytes, bytes.len > in_reach ? in_reach + 1 : in_reach);
        if (end >= 0) return end + 1;
    }
    return has_ended && bytes.len == in_reach ? bytes.len : -1;
}

/* There are more than SYSLOG_FRAME_MAX bytes. A part ends between two characters. */
static void take_part(struct syslog_framer *framer, struct kstr *bytes, struct syslog_frame *frame) {
    int32_t n = SYSLOG_FRAME_MAX;

    while (n > SYSLOG_FRAME_MAX - UTF8_MAX + 1 && (bytes->s[n] & 0xc0) == 0x80) n--;
    if (framer->counted_left) framer->counted_left -= n;
    *frame = (struct syslog_frame){scan_take(bytes, n), ++framer->parts};
}

bool syslog_framer_next(struct syslog_framer *framer, struct kstr *bytes, bool has_ended,
                        struct syslog_frame *frame) {
    while (bytes->len > 0) {
        bool is_at_start = !framer->counted_left && !framer->parts;
        if (is_at_start && !read_count(framer, bytes, has_ended)) return false;

        int32_t n = measure_rest(framer, *bytes, has_ended);
        if (n < 0 && bytes->len <= SYSLOG_FRAME_MAX) return false;
        if (n < 0) {
            take_part(framer, bytes, frame);
            return true;
        }

        frame->text = syslog_frame_trim(scan_take(bytes, n));
        frame->part = framer->parts ? framer->parts + 1 : 0;
        if (frame->text.len) framer->was_counted = framer->counted_left > 0;
        framer->counted_left = 0;
        framer->parts = 0;
        if (frame->text.len) return true;
    }
    return false;
}
