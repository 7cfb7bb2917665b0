#include "services/host/tenants.h"

#include <stdlib.h>
#include <string.h>

#include "base/io/clock.h"
#include "base/io/process/descriptors.h"
#include "base/mem.h"

/* A request or an instance has several connections, so a sixteenth of the limit is a large share. */
enum { DESCRIPTORS_PART = 16 };

void tenants_init(struct tenants *all) {
    mutex_init(&all->lock);
    hashmap_init(&all->by_name, clock_entropy());
}

void tenants_free(struct tenants *all) {
    hashmap_free(&all->by_name);
    mutex_destroy(&all->lock);
}

/* An owner's name begins with a word and a blank, so it is never an address. */
struct tenant *tenant_hold(struct tenants *all, const char *owner, const char *address) {
    const char *name = *owner ? owner : address;
    size_t len = strlen(name);

    mutex_lock(&all->lock);
    struct tenant *tenant = hashmap_get(&all->by_name, name, len);
    if (!tenant) {
        tenant = xcalloc(1, sizeof *tenant + len + 1);
        tenant->is_user = *owner;
        memcpy(tenant->name, name, len + 1);
        hashmap_put(&all->by_name, tenant->name, len, tenant);
    }
    tenant->holders++;
    mutex_unlock(&all->lock);
    return tenant;
}

void tenant_release(struct tenants *all, struct tenant *tenant) {
    if (!tenant) return;

    mutex_lock(&all->lock);
    bool is_last = !--tenant->holders;
    if (is_last) hashmap_del(&all->by_name, tenant->name, strlen(tenant->name));
    mutex_unlock(&all->lock);
    if (is_last) free(tenant);
}

bool tenant_crowds_descriptors(int64_t holders) {
    return holders > TENANT_FEW && holders > descriptors_limit() / DESCRIPTORS_PART &&
           descriptors_are_scarce();
}

int64_t tenants_list_bytes(struct tenants *all) {
    int64_t sum = 0;
    mutex_lock(&all->lock);
    hashmap_each (const struct tenant, tenant, &all->by_name) sum += tenant->list_bytes;
    mutex_unlock(&all->lock);
    return sum;
}
