/* Logs that the manifest or the write marks know, and whose folders a start has not found. That proves no
 * loss yet: the topic may be deleted, or an operator may have moved the folder to another directory. So they
 * wait in a list of their own, until the metadata asks for one of them, or has placed all replicas. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/repair/damage_internal.h"

void logdir_add_missing(struct logdir *d, const struct manifest_entry *entry) {
    bool had_begun = entry->end > 0 || entry->lacks_files;
    if (!had_begun || hashmap_get(&d->missing, entry->name, strlen(entry->name))) return;

    struct manifest_entry *own = memcpy(xmalloc(sizeof *own), entry, sizeof *own);
    own->lacks_files = true; /* so the next start does not miss it again */
    hashmap_put(&d->missing, own->name, strlen(own->name), own);
}

/* With the directory's lock. False: nothing says that the log had begun. */
static bool find_missing(const struct logdir *d, const char *name, const struct uuid *topic,
                         struct manifest_entry *found) {
    const struct manifest_entry *listed = hashmap_get(&d->missing, name, strlen(name));
    bool is_listed = listed && (uuid_is_zero(&listed->topic_id) || uuid_is_zero(topic) ||
                                uuid_equal(&listed->topic_id, topic));
    bool is_former = listed && !is_listed;
    *found = is_listed ? *listed : (struct manifest_entry){.end = 0};

    int64_t written = is_former ? 0 : write_marks_missing_end(d, name);
    if (written > found->end) found->end = written;
    return found->end > 0 || found->lacks_files;
}

/* The same, and the list forgets it. */
static bool take_missing(struct logdir *d, const char *name, const struct uuid *topic,
                         struct manifest_entry *found) {
    bool is_missing = find_missing(d, name, topic, found);
    free(hashmap_del(&d->missing, name, strlen(name)));
    return is_missing;
}

struct log *logdir_revive_log(struct logdir *d, const char *name, const struct uuid *topic) {
    struct manifest_entry entry;
    mutex_lock(&d->lock);
    bool is_missing = !logdir_is_offline(d) && !logdir_get(d, name) && take_missing(d, name, topic, &entry);
    struct log *l = is_missing ? logdir_add(d, name, d->config) : NULL;
    mutex_unlock(&d->lock);
    if (!l) return NULL;

    log_lock(l);
    l->topic_id = *topic;
    l->known_offsets = START_AND_END_KNOWN;
    l->reached = entry.end;
    loss_note(l, "its folder is gone");
    log_unlock(l);
    d->stale = true;
    return l;
}

int64_t logdir_missing_end(struct logdir *d, const char *name, const struct uuid *topic) {
    struct manifest_entry entry;
    mutex_lock(&d->lock);
    find_missing(d, name, topic, &entry);
    mutex_unlock(&d->lock);
    return entry.end;
}

void logdir_forget_missing(struct logdir *d) {
    mutex_lock(&d->lock);
    if (d->missing.count) d->stale = true;
    hashmap_free_with_values(&d->missing);
    hashmap_init(&d->missing, 0x6d697373);
    vec_free(&d->write_marks.missing);
    mutex_unlock(&d->lock);
}

void logdir_list_missing(struct logdir *d, struct strbuf *content) {
    mutex_lock(&d->lock);
    hashmap_each (const struct manifest_entry, entry, &d->missing)
        if (!logdir_get(d, entry->name)) manifest_add(content, entry);
    mutex_unlock(&d->lock);
}
