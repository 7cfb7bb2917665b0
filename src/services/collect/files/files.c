/* The follower as an input. Families that may have news wait in a queue, and take turns: one large file does
 * not hold up the others. */
#include "services/collect/files/files.h"

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/clock_correction.h"
#include "base/io/fs/folder_watch.h"
#include "base/io/process/descriptors.h"
#include "base/io/readable.h"
#include "base/mem.h"
#include "services/collect/files/probe.h"

enum {
    HELD_MAX = 768, /* descriptors, so that the agent stays within the usual limit of 1,024 anywhere */
    RELIST_MS = 10, /* after a listing that a rotation has overtaken */
    REFUSAL_MAX = 4096,
};

static struct follower *follower_of(const struct collect_input *input) {
    return container_of((struct collect_input *)input, struct follower, input);
}

/* ---- reading ---- */

static void wake_due_families(struct follower *f) {
    if (f->now_ms < f->families_due_ms) return;

    f->families_due_ms = INT64_MAX;
    follower_each_family (family, f) {
        if (family->due_ms > f->now_ms) {
            family_wake_at(f, family, family->due_ms);
        } else if (family->due_ms) {
            family->due_ms = 0;
            family_wake(f, family);
        }
    }
}

static struct family *take_ready(struct follower *f) {
    struct family *family = f->first_ready;
    f->first_ready = family->next_ready;
    family->is_ready = false;
    return family;
}

static bool is_holding_records(const struct follower *f) {
    follower_each_family (family, f) {
        if (family->is_holding && !family->is_dirty) return true;
    }
    return false;
}

static int files_read(struct collect_input *input, struct collect_batch *batch, struct strbuf *error) {
    struct follower *f = follower_of(input);
    input->due_ms = follower_look(f);
    wake_due_families(f);

    f->is_out_of_time = false;
    while (f->first_ready && !batch->is_full && !f->is_out_of_time && !f->refusal) {
        struct family *family = take_ready(f);
        if (family_read(f, family, batch)) family_wake(f, family);
    }

    if (f->families_due_ms < input->due_ms) input->due_ms = f->families_due_ms;
    if (f->needs_listing) input->due_ms = f->now_ms + RELIST_MS;
    if (f->first_ready) input->due_ms = f->now_ms;
    input->is_busy = f->options.is_once && (f->first_ready || f->needs_listing || is_holding_records(f));

    if (f->refusal) strbuf_adds(error, strbuf_str(&f->refusal_text));
    return f->refusal;
}

static void files_refresh(struct collect_input *input) {
    struct follower *f = follower_of(input);
    follower_look(f);
    for (struct family *family = f->first_ready; family; family = family->next_ready)
        family_measure(f, family);
}

void files_wait(const struct collect_input *input, int ms) {
    int64_t until_due = input->due_ms - clock_mono_ms();
    readable_wait(&input->wake_fd, 1, until_due < ms ? until_due : ms);
}

/* ---- the state ---- */

static bool files_save(struct collect_input *input, struct strbuf *state) {
    struct follower *f = follower_of(input);
    bool has_changed = f->has_changed;

    follower_save(f, state);
    f->has_changed = false;
    return has_changed;
}

static void files_committed(struct collect_input *input) { follower_of(input)->commits++; }

int64_t files_position(const struct collect_input *input) {
    follower_each_family (family, follower_of(input)) {
        for (int i = family->generations.n - 1; i >= 0 && !family->is_dormant; i--) {
            const struct generation *g = family->generations.at[i];
            if (g->missing_since || !g->path || g->is_stray) continue;
            if (g->flags & IS_LIVE || family_match_of(family, strrchr(g->path, '/') + 1))
                return g->print.position;
        }
    }
    return 0;
}

static void files_report(struct collect_input *input,
                         void (*each)(void *context, const struct collect_progress *), void *context) {
    struct follower *f = follower_of(input);

    vec_each (pattern, &f->patterns) {
        if (pattern->problem)
            each(context, &(struct collect_progress){
                              .name = pattern->text, .behind_bytes = -1, .problem = pattern->problem});
    }

    follower_each_family (family, f) {
        struct collect_progress progress = {.name = family->path,
                                            .records = family->records,
                                            .lost = family->lost,
                                            .problem = family->problem};
        bool has_file = family->problem || family->records > 0 || family->lost > 0;

        if (family->commits == f->commits) progress.behind_bytes = family->uncommitted;
        vec_each (g, &family->generations) {
            progress.behind_bytes += generation_unread(*g);
            has_file |= !(*g)->missing_since;
        }
        if (has_file && !family->is_dormant) each(context, &progress);
    }
}

/* ---- life ---- */

static void files_close(struct collect_input *input) {
    struct follower *f = follower_of(input);
    probes_clear(f);
    follower_free_folders(f);
    folder_watch_close(input->wake_fd);

    vec_each (pattern, &f->patterns) {
        free(pattern->text);
        free(pattern->problem);
    }
    vec_free(&f->patterns);
    vec_free(&f->held);
    vec_free(&f->probes);
    vec_free(&f->templated);
    hashmap_free(&f->folders);
    hashmap_free(&f->watched);
    hashmap_free(&f->owners);
    splitter_free(&f->splitter);
    content_free(&f->plain);
    strbuf_free(&f->refusal_text);
    free(f->ignored_folder);
    free(f);
}

static struct follower *create_follower(const struct files_options *options) {
    struct follower *f = xcalloc(1, sizeof *f);
    f->input = (struct collect_input){.name = "files",
                                      .wake_fd = folder_watch_open(),
                                      .read = files_read,
                                      .save = files_save,
                                      .committed = files_committed,
                                      .refresh = files_refresh,
                                      .report = files_report,
                                      .close = files_close};

    f->options = *options;
    f->options.patterns = NULL;
    f->options.multiline = f->options.ignored_folder = NULL;
    if (options->descriptors_max <= 0)
        f->options.descriptors_max = descriptors_limit() / 2 < HELD_MAX ? descriptors_limit() / 2 : HELD_MAX;
    if (options->ignored_folder) f->ignored_folder = foreign_resolve(options->ignored_folder);
    for (int i = 0; i < options->patterns_n; i++)
        vec_push(&f->patterns, (struct pattern){xstrdup(options->patterns[i])});

    /* With a fixed seed, the families keep their order in the state from one run to the next. */
    hashmap_init(&f->folders, 0);
    hashmap_init(&f->watched, 0);
    hashmap_init(&f->owners, 0);
    content_init(&f->plain, -1, NAME_UNCOMPRESSED);
    strbuf_init(&f->refusal_text, REFUSAL_MAX);
    f->since_ms = clock_machine_ms();
    f->families_due_ms = INT64_MAX;
    return f;
}

int files_open(const struct files_options *options, struct kstr state, struct collect_input **input,
               struct strbuf *error) {
    struct follower *f = create_follower(options);
    int err = splitter_init(&f->splitter, options->format, options->multiline, error);

    if (!err && state.len > 0) {
        f->options.first_position = 0;
        err = follower_load(f, state);
        if (err) strbuf_adds(error, "the saved positions in the files are damaged, or of a later version");
    }

    if (err)
        files_close(&f->input);
    else
        *input = &f->input;
    return err;
}
