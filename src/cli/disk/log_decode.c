/* Prints records of the internal topics with the generated printers.
 *   metadata: value = frame version 1 | type | version (all unsigned varints) | message
 *   offsets, transactions, share: key = type 2 | message, value = version 2 | message
 *   control: key = version 2 | type 2, value = version 2 | message (for the markers the version is not
 *            part of the message) */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/err.h"
#include "cli/disk/log.h"
#include "kafka/record/control.h"
#include "kafka/wire/message.h"

enum decode_limits { NAME_MAX_LEN = 80 };

enum log_decode log_decode_of(const char *path) {
    static const struct {
        const char *topic;
        enum log_decode how;
    } topics[] = {{"__cluster_metadata-", DECODE_METADATA},
                  {"__consumer_offsets-", DECODE_OFFSETS},
                  {"__transaction_state-", DECODE_TRANSACTIONS},
                  {"__share_group_state-", DECODE_SHARE}};
    if (!strcmp(log_base_name(path), "bootstrap.checkpoint")) return DECODE_METADATA;
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++) {
        const char *at = strstr(path, topics[i].topic);
        if (at && (at == path || at[-1] == '/')) return topics[i].how;
    }
    return DECODE_NONE;
}

int log_decode_metadata(const uint8_t *bytes, int32_t len, struct strbuf *out) {
    uint32_t frame, type, version;
    char name[NAME_MAX_LEN];
    int n;
    if (!bytes) return OE_SHORT;
    const uint8_t *p = bytes, *end = p + len;
    if (!(n = get_uvarint(p, end, &frame)) || frame != 1) return OE_MALFORMED;
    p += n;
    if (!(n = get_uvarint(p, end, &type)) || type > INT16_MAX) return OE_MALFORMED;
    p += n;
    if (!(n = get_uvarint(p, end, &version)) || version > INT16_MAX) return OE_MALFORMED;
    p += n;
    const struct message *m = message_of_record("metadata", MESSAGE_RECORD, (int16_t)type);
    if (!m) return OE_NOTFOUND;
    size_t start = out->len;
    message_constant_name(m, name, sizeof name);
    strbuf_addf(out, "{\"type\":\"%s\",\"version\":%u,\"data\":", name, version);
    int err = message_print(m, p, (size_t)(end - p), (int16_t)version, out, NULL);
    if (err)
        out->len = start;
    else
        strbuf_adds(out, "}");
    return err;
}

int log_decode_part(enum log_decode how, enum message_kind kind, int16_t *type, const uint8_t *bytes,
                    int32_t n, const char *quote, struct strbuf *out) {
    static const char *const families[] = {
        [DECODE_OFFSETS] = "group", [DECODE_TRANSACTIONS] = "txn", [DECODE_SHARE] = "share"};
    ASSERT(how >= DECODE_OFFSETS && how <= DECODE_SHARE);
    if (!bytes || n < 2) return OE_SHORT;
    bool key = kind == MESSAGE_KEY;
    int16_t number = get_i16(bytes);
    if (key) *type = number;
    const struct message *m = message_of_record(families[how], kind, *type);
    if (!m) return OE_NOTFOUND;
    if (!key && (number < m->first || number > m->last)) return OE_UNSUPPORTED;
    size_t start = out->len;
    strbuf_addf(out, "{\"%s\":%s%d%s,\"data\":", key ? "type" : "version", quote, number, quote);
    int err = message_print(m, bytes + 2, (size_t)n - 2, key ? 0 : number, out, NULL);
    if (err)
        out->len = start;
    else
        strbuf_adds(out, "}");
    return err;
}

static int decode_keyed(enum log_decode how, const struct record *r, struct strbuf *out) {
    int16_t type;
    strbuf_adds(out, "\"key\":");
    int err = log_decode_part(how, MESSAGE_KEY, &type, r->key, r->key_len, "\"", out);
    strbuf_adds(out, ",\"value\":");
    if (!err && r->value)
        err = log_decode_part(how, MESSAGE_VALUE, &type, r->value, r->value_len, "\"", out);
    else
        strbuf_adds(out, "null");
    return err;
}

bool log_decode_record(enum log_decode how, const struct record *r, struct strbuf *out) {
    size_t start = out->len;
    int err = OE_NOTFOUND;
    if (how == DECODE_METADATA) {
        strbuf_adds(out, "\"payload\":");
        err = log_decode_metadata(r->value, r->value_len, out);
    } else if (how != DECODE_NONE)
        err = decode_keyed(how, r, out);
    if (err) out->len = start;
    return !err;
}

bool log_decode_control(const struct record *r, struct strbuf *out, const char **type) {
    static const struct {
        const char *type, *message;
    } kinds[] = {
        [CONTROL_ABORT] = {"ABORT", "EndTxnMarker"},
        [CONTROL_COMMIT] = {"COMMIT", "EndTxnMarker"},
        [CONTROL_LEADER_CHANGE] = {"LEADER_CHANGE", "LeaderChangeMessage"},
        [CONTROL_SNAPSHOT_HEADER] = {"SNAPSHOT_HEADER", "SnapshotHeaderRecord"},
        [CONTROL_SNAPSHOT_FOOTER] = {"SNAPSHOT_FOOTER", "SnapshotFooterRecord"},
        [CONTROL_KRAFT_VERSION] = {"KRAFT_VERSION", "KRaftVersionRecord"},
        [CONTROL_KRAFT_VOTERS] = {"KRAFT_VOTERS", "VotersRecord"},
    };
    if (!r->key || r->key_len < 4 || !r->value || r->value_len < 2) return false;
    int16_t number = get_i16(r->key + 2);
    if (number < 0 || number > CONTROL_KRAFT_VOTERS) return false;
    bool marker = number <= CONTROL_COMMIT;
    const struct message *m = message_by_name(kinds[number].message);
    *type = kinds[number].type;
    return m && !message_print(m, r->value + (marker ? 2 : 0), (size_t)r->value_len - (marker ? 2 : 0),
                               marker ? 0 : get_i16(r->value), out, NULL);
}
