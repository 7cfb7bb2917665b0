/* Logs of one directory are flushed side by side. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>
#include <cmocka.h>

#include "../storage/appending.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/worker.h"
#include "kafka/record/compress.h"
#include "node/server/partitions/flushers.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/log.h"

enum { LOGS = 10, STUCK = 3 };

static void await_flush(struct log *l) {
    for (int64_t flushed = 0; !flushed; clock_sleep_ms(1)) {
        log_lock(l);
        flushed = log_flushed_offset(l);
        log_unlock(l);
    }
}

static void logs_that_are_stuck_hold_up_no_other(void **state) {
    char path[] = "/tmp/ottla-flushers-XXXXXX";
    struct log_config config = LOG_CONFIG_DEFAULT;
    struct logdir *dir;
    struct log *logs[LOGS];
    struct codec *codec = codec_create();
    int64_t long_ago_ms = clock_wall_ms() - 10000;

    config.flush_ms = 1;
    assert_non_null(mkdtemp(path));
    struct logdir_options options = {.fs = fs_real(), .path = path, .config = &config, .now_ms = long_ago_ms};
    assert_int_equal(logdir_open(&options, &dir), 0);
    for (int i = 0; i < LOGS; i++) {
        assert_int_equal(logdir_create_log(dir, "t", i, &(struct uuid){{1}}, &config, &logs[i]), 0);
        assert_int_equal(append_record(logs[i], codec, 0, long_ago_ms + i, 100), 0);
    }

    /* Those that are due first cannot be flushed until all others are. */
    struct loop *loop = loop_create();
    struct workers *workers = workers_create(LOGS);
    struct flushers *flushers = flushers_create(loop, workers, &dir, 1);
    alarm(60);
    for (int i = 0; i < STUCK; i++) log_lock(logs[i]);
    flushers_due(flushers, long_ago_ms);
    assert_true(loop_deliver(loop));
    for (int i = STUCK; i < LOGS; i++) await_flush(logs[i]);

    for (int i = 0; i < STUCK; i++) log_unlock(logs[i]);
    for (int i = 0; i < STUCK; i++) await_flush(logs[i]);
    alarm(0);

    flushers_stop(flushers);
    workers_destroy(workers);
    loop_deliver(loop);
    flushers_destroy(flushers);
    loop_destroy(loop);
    logdir_abandon(dir);
    codec_destroy(codec);
    assert_int_equal(fs_remove_tree(fs_real(), path), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(logs_that_are_stuck_hold_up_no_other)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
