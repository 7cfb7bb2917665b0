#include "node/server/partitions/fetch/due_list.h"

#include <stdatomic.h>

#include "base/assert.h"
#include "node/server/network/fetch_wait.h"

void due_list_init(struct due_list *list) {
    *list = (struct due_list){.last = &list->first};
    mutex_init(&list->lock);
}

void due_list_free(struct due_list *list) {
    ASSERT(!list->wait);
    mutex_destroy(&list->lock);
}

void due_list_add(struct due_list *list, struct due_entry *entry, enum due due) {
    if (atomic_load(&entry->due) >= due) return;

    mutex_lock(&list->lock);
    if (entry->due == DUE_NOT) {
        *list->last = entry;
        list->last = &entry->next;
    }
    if (entry->due < due) atomic_store(&entry->due, due);
    if (list->wait && due >= list->signals_from) fetch_wait_signal(list->wait);
    mutex_unlock(&list->lock);
}

struct due_entry *due_list_take(struct due_list *list) {
    struct due_entry *entry = list->first;
    if (!entry) return NULL;

    list->first = entry->next;
    if (!list->first) list->last = &list->first;
    entry->next = NULL;
    atomic_store(&entry->due, DUE_NOT);
    return entry;
}

bool due_list_set_wait(struct due_list *list, struct fetch_wait *wait, enum due signals_from) {
    list->wait = wait;
    list->signals_from = signals_from;
    return list->first != NULL;
}
