/* Reads the list of a partition's leader epochs for `ottla log verify` (cli/disk/log.h). No CRC covers the
 * epoch of a batch, so only this list can show one that is wrong but still in order.
 *
 * The node's reader (node/storage/epochs.h) is not used: it removes files, and this is a second opinion. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/io/fs/real_path.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/search.h"
#include "base/split.h"
#include "cli/disk/log.h"

#define CHECKPOINT_NAME "leader-epoch-checkpoint"
#define NOTE_NAME ".ottla-leader-epochs" /* may have epochs that are not in the checkpoint yet */
#define CLEAN_MARKER ".kafka_cleanshutdown"

/* ---- one file ---- */

bool log_epoch_parse(struct kstr line, struct log_epoch *entry) {
    int64_t epoch;
    if (number_parse(kstr_take_until(&line, ' '), 0, INT32_MAX, &epoch)) return false;
    entry->epoch = (int32_t)epoch;
    return !number_parse(line, 0, INT64_MAX, &entry->offset);
}

/* Old versions of Apache Kafka wrote entries that contradict earlier ones. The later entry counts. */
static void add_entry(struct log_epochs *list, struct log_epoch entry) {
    while (list->n &&
           (list->at[list->n - 1].epoch >= entry.epoch || list->at[list->n - 1].offset >= entry.offset))
        list->n--;
    vec_push(list, entry);
}

static bool parse_list(struct kstr text, struct log_epochs *list) {
    int64_t count;
    if (!kstr_is(kstr_take_until(&text, '\n'), "0")) return false;
    if (number_parse(kstr_take_until(&text, '\n'), 0, INT32_MAX, &count)) return false;

    for (struct log_epoch entry; text.len; count--) {
        if (!log_epoch_parse(kstr_take_until(&text, '\n'), &entry)) return false;
        add_entry(list, entry);
    }
    return count == 0;
}

/* A file that is missing or malformed gives no entries. The check of the file itself reports the latter. */
static struct log_epochs read_list(const char *dir, const char *name) {
    struct log_epochs list = {.file = name};
    char *path = xasprintf("%s/%s", dir, name);
    uint8_t *bytes;
    size_t n;
    if (!fs_read_all(fs_real(), path, LOG_SMALL_MAX, &bytes, &n)) {
        if (!n || !parse_list((struct kstr){(const char *)bytes, (int32_t)n}, &list)) list.n = 0;
        free(bytes);
    }
    free(path);
    return list;
}

/* ---- a partition's directory ---- */

static int32_t latest_epoch(const struct log_epochs *list) {
    return list->n ? list->at[list->n - 1].epoch : -1;
}

/* A clean stop does not finish the directories that end in -delete or -stray. */
static bool was_stopped_cleanly(const char *dir) {
    if (!*dir || !isdigit((unsigned char)dir[strlen(dir) - 1])) return false;

    char *marker = xasprintf("%s/../" CLEAN_MARKER, dir);
    bool exists = real_path_exists(marker);
    free(marker);
    return exists;
}

struct log_epochs log_epochs_read(const char *segment) {
    char *dir = xasprintf("%.*s.", (int)(log_base_name(segment) - segment), segment), real[REAL_PATH_MAX];
    bool is_complete = realpath(dir, real) && was_stopped_cleanly(real);

    /* The note comes first, because a running node removes it after it has written the checkpoint. */
    struct log_epochs note = read_list(dir, NOTE_NAME), list = read_list(dir, CHECKPOINT_NAME);
    free(dir);

    bool takes_note = !is_complete && latest_epoch(&note) > latest_epoch(&list);
    if (takes_note) {
        vec_free(&list);
        return note;
    }

    vec_free(&note);
    list.is_complete = is_complete;
    return list;
}

int32_t log_epochs_expect(const struct log_epochs *list, int64_t offset, int32_t epoch) {
    int begun = lower_bound(i, list->n, list->at[i].offset <= offset);
    if (!begun) return epoch; /* below the log start, or written before there were epochs */

    int32_t listed = list->at[begun - 1].epoch;
    bool may_be_newer = begun == list->n && !list->is_complete && epoch > listed;
    return may_be_newer ? epoch : listed;
}
