#include "node/server/validation/catalog_guard.h"

#include "base/err.h"
#include "kafka/record/record.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/server/network/appender.h"
#include "node/server/network/net.h"

enum { PLAIN_MAX = 8 << 20 }; /* bytes of a batch after decompression */

static bool may_write_all(struct request *r) {
    return access_allowed_quietly(r, ACL_WRITE, ACL_TOPIC, KSTR(CATALOG_ROOT_RESOURCE));
}

static bool may_declare(struct request *r, struct kstr topic) {
    return may_write_all(r) || access_allowed(r, ACL_ALTER_CONFIGS, ACL_TOPIC, topic);
}

static bool may_write(struct request *r, const struct record *record) {
    struct catalog_right right = catalog_right_of((struct kstr){(const char *)record->key, record->key_len});
    if (right.declared_topic.len > 0) return may_declare(r, right.declared_topic);
    if (!access_allowed(r, ACL_WRITE, ACL_TOPIC, kstr_of(right.resource))) return false;

    struct kstr topic = right.shadowed_topic;
    bool shadows =
        record->value && topic.len > 0 && image_topic_by_name(request_image(r), topic.s, (size_t)topic.len);
    return !shadows || may_declare(r, topic);
}

static int16_t check_records(struct request *r, struct record_iter *records) {
    struct record record;
    int got;
    while ((got = record_iter_next(records, &record)) > 0)
        if (!may_write(r, &record)) return KERR_TOPIC_AUTHORIZATION_FAILED;
    return got < 0 ? KERR_CORRUPT_MESSAGE : 0;
}

int16_t catalog_guard_check(struct request *r, const struct log_config *config, const uint8_t *batch,
                            size_t len) {
    if (batch_check(batch, len)) return KERR_CORRUPT_MESSAGE;

    /* The topic's creator has chosen its settings, which other writers may not be allowed to see. */
    if (config->cleanup_delete) return KERR_INVALID_CONFIG;

    /* An open transaction would keep all readers of the catalog waiting. */
    if (batch_is_transactional(batch) && !may_write_all(r)) return KERR_TOPIC_AUTHORIZATION_FAILED;

    struct record_iter records;
    int err = record_iter_start(&records, burst_here()->codec, batch, len, PLAIN_MAX);
    int16_t code = err == OE_LIMIT ? KERR_MESSAGE_TOO_LARGE : KERR_CORRUPT_MESSAGE;
    if (!err) code = check_records(r, &records);
    record_iter_end(&records);
    return code;
}
