/* Follows moves until they end, and shows their progress in partitions and in bytes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/io/clock.h"
#include "cli/manage/moves.h"
#include "cli/output.h"

enum { PAUSE_MS = 500, STUCK_POLLS = 10 };

/* Says how many partitions cannot continue, because they have no leader, or because the target broker is
 * down. The command continues to wait, because either may be back soon. */
static void say_stuck(struct admin *a, struct progress *shown, struct move_progress *v, int32_t n,
                      int32_t *said) {
    char text[COUNT_TEXT];
    int32_t stuck = moves_find_stuck(a, v, n);
    if (stuck && stuck != *said) {
        progress_end(shown);
        fprintf(stderr, "%s cannot continue until a broker is back: ottla cluster health\n",
                format_count(text, stuck, "partition"));
    }
    *said = stuck;
}

static void show(struct admin *a, struct progress *shown, struct move_progress *v, int32_t n, int32_t all) {
    char have[24], want[24];
    double had = 0, wanted = 0;
    moves_count_bytes(a, v, n);
    for (int32_t i = 0; i < n; i++) {
        had += v[i].have;
        wanted += v[i].size * v[i].at.replicas_n;
    }
    progress_show(shown, "%d of %d partitions moved, the others have %s of %s", all - n, all,
                  format_bytes(have, had), format_bytes(want, wanted));
}

int moves_watch(struct admin *a, const struct move_to *v, int n, int32_t *moved) {
    struct progress shown;
    struct arena ours = a->arena;
    int status = 0;
    int32_t left = 0, said = 0;
    *moved = 0;
    if (v && n == 0) return 0;
    struct move_to *order = v && n > 0 ? malloc((size_t)n * sizeof *order) : NULL;
    if (order) qsort(memcpy(order, v, (size_t)n * sizeof *order), (size_t)n, sizeof *order, move_order);
    progress_init(&shown);
    arena_init(&a->arena, ours.limit); /* for each check */
    for (int polls = 0; !status; polls++) {
        struct list_partition_reassignments_response r = {0};
        arena_reset(&a->arena);
        /* The first node may have stopped answering; the second call asks another one. */
        status = moves_try(a, &r, 0) ? 0 : moves_ask(a, &r);
        struct move_progress *pieces = status ? NULL : moves_going(a, &r, order, n, &left);
        if (!status && !pieces) status = cli_fail("too many partitions");
        if (status || left == 0) break;
        if (left > *moved) *moved = left;
        if (polls % STUCK_POLLS == STUCK_POLLS - 1) say_stuck(a, &shown, pieces, left, &said);
        if (progress_due(&shown)) show(a, &shown, pieces, left, *moved);
        clock_sleep_ms(PAUSE_MS);
    }
    if (!status) clock_sleep_ms(PAUSE_MS); /* until the broker that is asked for the next plan knows it */
    progress_end(&shown);
    arena_free(&a->arena);
    a->arena = ours;
    free(order);
    return status;
}

int moves_run(struct admin *a, const struct move_to *v, int n, bool same_factor, int64_t bytes,
              int32_t *moved) {
    struct saved_limits before = {0};
    int status = bytes > 0 ? moves_save_limits(a, v, n, &before) : 0;
    if (!status) status = moves_begin(a, v, n, same_factor, bytes);
    if (!status) status = moves_watch(a, v, n, moved);
    if (!status) status = moves_restore_limits(a, &before);

    if (!status && before.has_rate)
        fputs("the earlier throttle applies again; to remove it: ottla reassign throttle off\n", stderr);
    return status;
}
