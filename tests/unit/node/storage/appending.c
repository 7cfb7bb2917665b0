#include "appending.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "kafka/record/batch.h"
#include "node/storage/log.h"

int append_record(struct log *l, struct codec *codec, int32_t epoch, int64_t now_ms, size_t size) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    struct log_append_result r;
    struct arena a;
    struct log_append_args args = {
        .leader_epoch = epoch, .origin = APPEND_CLIENT, .now_ms = now_ms, .arena = &a, .codec = codec};
    char *value = xmalloc(size + 1);
    memset(value, 'v', size);
    arena_init(&a, 1 << 20);
    batch_builder_init(&b, &o, 1 << 20);
    int err = batch_builder_add(&b, now_ms, "k", 1, value, size);
    if (!err) err = batch_builder_finish(&b, codec, &args.bytes, &args.len);
    ASSERT(!err);
    log_lock(l);
    err = log_append(l, &args, &r);
    if (!err) err = log_write_queue(l, now_ms);
    log_unlock(l);
    batch_builder_free(&b);
    arena_free(&a);
    free(value);
    return err;
}
