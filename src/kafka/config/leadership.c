#include "kafka/config/leadership.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/number.h"

/* Worse than any rack, because a value has fewer than 32,768 bytes. */
enum { RANK_OF_DEMOTION = 1 << 16 };

char *maintenance_key(int32_t broker, char key[MAINTENANCE_KEY_MAX]) {
    snprintf(key, MAINTENANCE_KEY_MAX, MAINTENANCE_KEY "%d", broker);
    return key;
}

int32_t maintenance_broker_of(const char *key) {
    if (strncmp(key, MAINTENANCE_KEY, strlen(MAINTENANCE_KEY)) != 0) return -1;

    int64_t id;
    if (number_parse(kstr_of(key + strlen(MAINTENANCE_KEY)), 0, INT32_MAX, &id)) return -1;

    /* A key with leading zeros would not be found when it is looked up by the id. */
    char usual[MAINTENANCE_KEY_MAX];
    return strcmp(key, maintenance_key((int32_t)id, usual)) ? -1 : (int32_t)id;
}

bool leader_racks_next(struct kstr *racks, struct kstr *name) {
    if (racks->len <= 0) return false;

    const char *at = racks->s, *end = at + racks->len;
    while (at < end && (*at == ',' || isspace((unsigned char)*at))) at++;
    const char *after = at;
    while (after < end && *after != ',') after++;
    *racks = (struct kstr){after, (int32_t)(end - after)};

    while (after > at && isspace((unsigned char)after[-1])) after--;
    *name = (struct kstr){at, (int32_t)(after - at)};
    return name->len > 0;
}

int32_t leader_rank(unsigned demotions, struct kstr rack, struct kstr racks) {
    /* All racks that are not listed share the rank after the last one. */
    int32_t rank = 0;
    for (struct kstr name; leader_racks_next(&racks, &name) && !kstr_equal(name, rack);) rank++;

    return (int32_t)demotions * RANK_OF_DEMOTION + rank;
}
