/* What counts as verified for a follower that reads old records. A simulation supplies the clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/sim/sim_disk.h"
#include "base/io/sim/sim_host.h"
#include "copies.h"
#include "node/storage/repair/damage.h"

enum { PER_FETCH = 512, FETCH_BYTES = PER_FETCH * BATCH_BYTES, FETCHES = 10, BATCHES = FETCHES * PER_FETCH };

struct play {
    struct sim *sim;
    struct copy *copy;
    void (*story)(struct copy *c);
    bool has_ended;
};

static void *run_story(void *arg) {
    struct play *play = arg;
    play->story(play->copy);
    play->has_ended = true;
    sim_stop(play->sim);
    return NULL;
}

static void play(void (*story)(struct copy *c)) {
    struct copy *c = copy_create(2 * BATCHES);
    copy_append(c, 1, BATCHES);
    copy_let_time_pass(c);

    struct play play = {sim_create(&(struct sim_settings){.seed = 1}), c, story, false};
    sim_host_start(sim_host_add(play.sim, "node", NULL), "main", run_story, &play);
    sim_run(play.sim);
    sim_destroy(play.sim);
    assert_true(play.has_ended);
    copy_destroy(c);
}

static int try_fetch(struct copy *c, int64_t offset) {
    struct log_slice slice;
    log_lock(c->l);
    int err = log_read_verified(c->l, offset, FETCH_BYTES, BATCHES, true, NULL, &slice);
    log_unlock(c->l);
    file_unref(slice.file);
    return err;
}

static void damage_batch(struct copy *c, int64_t offset) {
    sim_disk_flip(c->disk, copy_path(0, ".log"), offset * BATCH_BYTES + BATCH_BYTES - 5, 0);
}

static void reader_that_pauses(struct copy *c) {
    assert_int_equal(try_fetch(c, 0), OE_UNVERIFIED);
    log_verify_if_cached(c->l, 0, FETCH_BYTES);
    assert_int_equal(try_fetch(c, 0), 0);

    clock_sleep_ms(1001);
    assert_int_equal(try_fetch(c, 0), OE_UNVERIFIED);
}
static void a_verification_expires_after_a_second(void **state) { play(reader_that_pauses); }

static void from_the_cache(struct copy *c) {
    damage_batch(c, 9 * PER_FETCH + 1);
    log_verify_if_cached(c->l, 0, FETCH_BYTES);
    log_verify_if_cached(c->l, 9 * PER_FETCH, FETCH_BYTES);

    assert_int_equal(try_fetch(c, 0), 0);
    assert_int_equal(try_fetch(c, 9 * PER_FETCH), OE_UNVERIFIED);
}
static void cached_records_count_as_verified_only_if_intact(void **state) { play(from_the_cache); }

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_verification_expires_after_a_second),
        cmocka_unit_test(cached_records_count_as_verified_only_if_intact),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
