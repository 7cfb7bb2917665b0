/* Schemas and their rules, ready for checking records, in a cache of bounded size. Looking one up is quick,
 * while making one parses and compiles, and may take long. Any thread. */
#ifndef OTTLA_DATA_CONTRACTS_CONTRACTS_H
#define OTTLA_DATA_CONTRACTS_CONTRACTS_H

#include "data/subjects/registry.h"

struct contracts;

/* It never changes. */
struct contract {
    struct contract_key {
        int32_t id;
        uint8_t guid[GUID_BYTES];
    } key;
    _Atomic int holders;
    size_t size;
    struct schema *schema;         /* NULL: it cannot be parsed */
    struct conditions *conditions; /* NULL: there are no conditions, or they are not understood */
    bool understood;               /* the schema and all its conditions */
    struct schema_problem why;     /* if not */
};

struct contracts *contracts_create(uint64_t seed);
void contracts_destroy(struct contracts *all);
/* Forgets all: after a permanent deletion, an id and its references may mean something else. */
void contracts_clear(struct contracts *all);

/* Both return a contract that the caller releases. NULL: it is not in the cache; there is no memory. */
struct contract *contracts_find(struct contracts *all, const struct registry_version *v);
struct contract *contracts_make(struct contracts *all, const struct registry *r,
                                const struct registry_version *v);
void contract_release(struct contract *c); /* c may be NULL */

#endif
