/* A batch is stored alike, whether it is checked before its log is locked or afterwards. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "base/io/fs/file.h"
#include "base/io/sim/sim_disk.h"
#include "kafka/record/batch.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/log.h"

static const int64_t now_ms = INT64_C(1700000000000);

/* Appends the same records each time. The caller frees their batch as stored, but at offset 0. */
static uint8_t *store_batch(struct log *l, enum compression compression, bool checks_first, size_t *len) {
    struct arena arena;
    struct batch_builder builder;
    struct batch_options options = BATCH_OPTIONS_NONE;
    struct log_append_args args = {
        .leader_epoch = 3, .now_ms = now_ms, .arena = &arena, .codec = codec_create()};

    options.compression = compression;
    arena_init(&arena, 1 << 20);
    batch_builder_init(&builder, &options, 1 << 20);
    for (int i = 0; i < 50; i++)
        assert_int_equal(batch_builder_add(&builder, now_ms - 99 + i, "k", 1, "value", 5), 0);
    assert_int_equal(batch_builder_finish(&builder, args.codec, &args.bytes, &args.len), 0);

    struct validation checked;
    if (checks_first) {
        log_check_batch(l, &args, &checked);
        args.checked = &checked;
        args.bytes = checked.bytes;
        args.len = checked.len;
    }

    struct log_append_result result;
    uint8_t *batch;
    assert_int_equal(log_append(l, &args, &result), 0);
    assert_int_equal(log_write_queue(l, now_ms), 0);
    assert_int_equal(log_read_batch(l, result.first_offset, &batch, len), 0);
    assert_int_equal(batch_base_offset(batch), result.first_offset);
    batch_set_base_offset(batch, 0);

    batch_builder_free(&builder);
    codec_destroy(args.codec);
    arena_free(&arena);
    return batch;
}

static void with_every_codec_and_kind_of_timestamp(void **state) {
    struct sim_disk *disk = sim_disk_create(1);
    struct log_config config = LOG_CONFIG_DEFAULT;
    struct logdir_options options = {
        .fs = sim_disk_fs(disk), .path = "/d", .config = &config, .now_ms = now_ms};
    struct logdir *dir;
    struct log *l;
    assert_int_equal(fs_mkdir(options.fs, options.path), 0);
    assert_int_equal(logdir_open(&options, &dir), 0);
    assert_int_equal(logdir_create_log(dir, "t", 0, &(struct uuid){{1}}, &config, &l), 0);

    for (config.compression = -1; config.compression < (int)COMPRESSION_COUNT; config.compression++)
        for (int i = 0; i < 2 * COMPRESSION_COUNT; i++) {
            size_t usual_len, len;
            config.log_append_time = i % 2;
            uint8_t *usual = store_batch(l, i / 2, false, &usual_len),
                    *batch = store_batch(l, i / 2, true, &len);

            assert_int_equal(len, usual_len);
            assert_memory_equal(batch, usual, len);
            free(usual);
            free(batch);
        }

    logdir_abandon(dir);
    sim_disk_destroy(disk);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(with_every_codec_and_kind_of_timestamp)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
