/* What any sender can reach of the syslog input. The input is a datagram, and also a TCP stream. Each message
 * must become JSON in UTF-8, whose text is the end of the message. */
#include "base/assert.h"
#include "base/charset.h"
#include "base/json/value.h"
#include "services/collect/syslog/message.h"
#include "fuzz.h"

/* It changes every week, so that many times are near a change. */
static int zone_offset(int64_t seconds) { return seconds / 604800 % 2 ? 7200 : 3600; }

static void check_message(const struct syslog_frame *frame) {
    const struct syslog_clock clock = {INT64_C(1710072000000), zone_offset};
    struct kstr text = frame->text;
    struct arena arena;
    struct jvalue tree;
    struct json json;

    json_init(&json);
    arena_init(&arena, SIZE_MAX);
    syslog_message_write(frame, KSTR("192.0.2.9"), &clock, &json);
    ASSERT(charset_is_utf8(json.out.s, json.out.len));
    ASSERT(!jvalue_parse_with(json.out.s, json.out.len, (struct jvalue_rules){.unique_names = true}, &arena,
                              &tree, NULL));

    struct kstr message = jvalue_kstr(jvalue_get(&tree, "message"));
    ASSERT(message.len >= 0 && jvalue_kstr(jvalue_get(&tree, "hostname")).len > 0);
    ASSERT(jvalue_kstr(jvalue_get(&tree, "timestamp")).len >= (int32_t)strlen("2024-03-10T12:00:00Z"));
    if (charset_is_utf8(text.s, (size_t)text.len))
        ASSERT(message.len <= text.len &&
               kstr_equal(message, (struct kstr){text.s + text.len - message.len, message.len}));

    arena_free(&arena);
    strbuf_free(&json.out);
}

/* Returns a digest of where the frames lie. */
static uint64_t split(struct kstr stream, int32_t step, bool checks_messages) {
    struct syslog_framer framer = {0};
    struct syslog_frame frame;
    struct kstr held = {stream.s, 0};
    uint64_t digest = 0;

    for (bool has_ended = false; !has_ended;) {
        int32_t left = (int32_t)(stream.s + stream.len - held.s) - held.len;
        has_ended = !left;
        held.len += left < step ? left : step;

        while (syslog_framer_next(&framer, &held, has_ended, &frame)) {
            ASSERT(frame.text.len > 0 && frame.text.len <= SYSLOG_FRAME_MAX);
            digest = (digest * 31 + (uint64_t)(frame.text.s - stream.s)) * 31 + (uint64_t)frame.text.len;
            if (checks_messages) check_message(&frame);
        }
        ASSERT(held.len <= SYSLOG_FRAME_MAX);
    }
    ASSERT(held.len == 0);
    return digest;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct kstr stream = {(const char *)data, (int32_t)size};
    if (!size) return 0;

    if (size <= SYSLOG_FRAME_MAX) check_message(&(struct syslog_frame){stream});

    /* Only a NUL at the end of a read may depend on how the bytes arrive. */
    uint64_t at_once = split(stream, stream.len, true), in_pieces = split(stream, 1 + data[0] % 7, false);
    ASSERT(at_once == in_pieces || memchr(data, 0, size));
    return 0;
}
