/* See controller.h. Here: its life, what the commands share, what time brings, producer ids. */
#include "node/cluster/controller/controller.h"

#include "api/allocate_producer_ids.h"
#include "base/assert.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/features/version.h"
#include "node/cluster/controller/state.h"
#include "records/metadata.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SESSION_TIMEOUT_MS = 9000, UNCLEAN_CHECK_MS = 300000, TOKEN_CHECK_MS = 3600000 };
enum { AGAIN_MS = 10 }; /* between two parts of a task, so that others have their turn */

struct controller *controller_new(const struct controller_config *config) {
    struct controller *c = xcalloc(1, sizeof *c);
    struct controller_config *own = &c->config;
    *own = *config;
    own->cluster_id = xstrdup(config->cluster_id);
    own->voters = xmalloc((size_t)(config->voters_n + 1) * sizeof *config->voters);
    if (config->voters_n)
        memcpy((void *)(uintptr_t)own->voters, config->voters,
               (size_t)config->voters_n * sizeof *config->voters);
    if (own->latest_mv == 0) own->latest_mv = MV_LATEST;
    if (own->max_partitions_per_batch == 0) own->max_partitions_per_batch = MAX_PARTITIONS_PER_BATCH;
    if (own->session_timeout_ms == 0) own->session_timeout_ms = SESSION_TIMEOUT_MS;
    if (own->unclean_check_ms == 0) own->unclean_check_ms = UNCLEAN_CHECK_MS;
    if (own->token_check_ms == 0) own->token_check_ms = TOKEN_CHECK_MS;
    own->token_secret = NULL; /* the index has it */
    random_seed(&c->random, config->seed);
    token_index_init(&c->tokens, config->token_secret, config->seed);
    return c;
}

void controller_free(struct controller *c) {
    if (!c) return;
    controller_resign(c);
    isr_index_free(&c->isrs);
    token_index_free(&c->tokens);
    free((char *)(uintptr_t)c->config.cluster_id);
    free((void *)(uintptr_t)c->config.voters);
    free(c->sessions);
    free(c);
}

/* What has to match the newest image. */
static void follow(struct controller *c, struct image *image) {
    isr_index_follow(&c->isrs, image);
    token_index_follow(&c->tokens, image);
}

void controller_set_image(struct controller *c, struct image *image) {
    ASSERT(c->image && image->offset >= c->image->offset);
    follow(c, image);
    struct image *old = c->image;
    c->image = image_ref(image);
    c->rules.topic = NULL;
    image_unref(old);
}

const struct image *controller_image(const struct controller *c) { return c->image; }

struct api_error api_error_of(int16_t code) {
    return (struct api_error){code, kerr_message(code)};
}

struct api_error api_error_printf(struct arena *a, int16_t code, const char *format, ...) {
    va_list args, again;
    va_start(args, format);
    va_copy(again, args);
    int n = vsnprintf(NULL, 0, format, args);
    char *text = n < 0 ? NULL : arena_alloc(a, (size_t)n + 1);
    if (text) vsnprintf(text, (size_t)n + 1, format, again);
    va_end(again);
    va_end(args);
    return text ? (struct api_error){code, text} : api_error_of(KERR_UNKNOWN_SERVER_ERROR);
}

const char *topic_config(const struct controller *c, const struct topic *t, const char *name) {
    char node[16];
    snprintf(node, sizeof node, "%d", c->config.node_id);
    const char *v = image_config(c->image, CONFIG_TOPIC, t->name, name);
    if (!v) v = image_config(c->image, CONFIG_BROKER, node, name);
    return v ? v : image_config(c->image, CONFIG_BROKER, "", name);
}

static void add_begin(struct record_list *records) {
    struct begin_transaction_record begin = {.name = KSTR("Bootstrap records")};
    record_add_begin_transaction(records, 0, &begin);
}

/* The level of a feature among bootstrap records; 0: none. */
static int16_t bootstrap_level(const struct record_list *bootstrap, const char *name) {
    int16_t level = 0;
    for (int32_t i = 0; i < bootstrap->n; i++) {
        const struct meta_record *m = &bootstrap->v[i];
        int32_t type, version;
        int head = meta_record_head(m->data, m->len, &type, &version);
        if (head < 0 || type != METADATA_FEATURE_LEVEL) continue;
        struct reader in = reader_of(m->data + head, m->len - (size_t)head);
        struct feature_level_record rec;
        uint8_t memory[64];
        struct arena a;
        arena_init_with(&a, memory, sizeof memory, sizeof memory);
        if (feature_level_record_decode(&rec, &in, (int16_t)version, &a) == 0 && kstr_is(rec.name, name))
            level = rec.feature_level;
        arena_free(&a);
    }
    return level;
}

/* The records of an empty log. Features below 3.6 have no transactions: then all is one batch. */
static void activate_empty(struct controller *c, const struct record_list *bootstrap,
                           struct record_list *records) {
    bool transaction = bootstrap_level(bootstrap, METADATA_VERSION) >= MV_3_6_IV1;
    if (transaction) add_begin(records);
    records->atomic = !transaction;
    for (int32_t i = 0; i < bootstrap->n; i++)
        record_add_raw(records, bootstrap->v[i].data, bootstrap->v[i].len);
    if (bootstrap_level(bootstrap, ELR_VERSION) > 0) {
        char min_isr[16];
        snprintf(min_isr, sizeof min_isr, "%d", c->config.default_min_isr);
        struct config_record rec = {CONFIG_BROKER, KSTR(""), KSTR("min.insync.replicas"), kstr_of(min_isr)};
        record_add_config(records, 0, &rec);
    }
    if (transaction) record_add_end_transaction(records, 0, &(struct end_transaction_record){0});
}

void controller_follow(struct controller *c, struct image *image) {
    ASSERT(!c->image);
    follow(c, image);
}

void controller_claim(struct controller *c, const struct controller_context *x, struct image *image,
                      bool in_transaction, const struct record_list *bootstrap, struct record_list *records) {
    controller_resign(c);
    c->image = image_ref(image);
    follow(c, image);
    c->silence_ms = INT64_MAX;
    for (int32_t i = 0; i < image_brokers_n(image); i++) { /* */
        const struct broker *b = image_broker_at(image, i);
        if (b->fenced) continue;
        struct session *s = session_begin(c, b->id, b->epoch, false, x->mono_ms);
        s->alive = s->cut =
            true; /* by what the leader before knew; no connection has told this one anything */
    }
    c->balance_ms = x->mono_ms + c->config.balance_check_ms;
    c->unclean_ms = x->mono_ms + c->config.unclean_check_ms;
    c->expiry_ms = x->mono_ms + c->config.token_check_ms;
    c->idle_ms = x->mono_ms + c->config.max_idle_ms;
    if (in_transaction) {
        struct abort_transaction_record abort = {.reason = KSTR("Controller failover")};
        record_add_abort_transaction(records, 0, &abort);
    }
    if (image->metadata_version == 0) activate_empty(c, bootstrap, records);
}

void controller_resign(struct controller *c) {
    image_unref(c->image);
    c->image = NULL;
    c->rules.topic = NULL;
    c->sessions_n = 0;
}

/* ---- what time brings ---- */

/* An idle cluster writes records to show that it is alive, for monitoring of the metadata's age; a single
 * node does not. */
static bool idle_matters(const struct controller *c) {
    return c->config.max_idle_ms > 0 &&
           (image_brokers_n(c->image) > 1 || image_controllers_n(c->image) > 1 || c->config.voters_n > 1);
}

int64_t controller_due_ms(const struct controller *c) {
    if (!c->image) return INT64_MAX;
    int64_t due = c->silence_ms == INT64_MAX ? INT64_MAX : c->silence_ms + 1;
    if (c->config.balance_check_ms > 0 && isr_index_members(&c->isrs, OTHER_LEADS) > 0 && c->balance_ms < due)
        due = c->balance_ms;
    if (isr_index_members(&c->isrs, NO_LEADER) > 0 && c->unclean_ms < due) due = c->unclean_ms;
    if (c->image->tokens.count > 0 && c->expiry_ms < due) due = c->expiry_ms;
    if (idle_matters(c) && c->idle_ms < due) due = c->idle_ms;
    return due;
}

/* When to look again: soon, if so much was done that there may be more. */
static int64_t next_check(const struct controller_context *x, int32_t done, int32_t most, int64_t interval) {
    return x->mono_ms + (done < most ? interval : AGAIN_MS);
}

void controller_catch_up(struct controller *c) { c->expiry_ms = INT64_MIN; }

void controller_tick(struct controller *c, const struct controller_context *x, struct record_list *records) {
    records->atomic = false;
    if (!c->image || sessions_fence_silent(c, x, records)) return;
    if (c->config.balance_check_ms > 0 && x->mono_ms >= c->balance_ms) {
        int32_t n = elections_add_preferred(c, records);
        c->balance_ms = next_check(x, n, MAX_ELECTIONS, c->config.balance_check_ms);
        if (n > 0) LOG_INFO("control", "%d partitions return to their preferred leaders", n);
    }
    if (records->n > 0) return; /* what follows must see it */
    if (x->mono_ms >= c->unclean_ms)
        c->unclean_ms =
            next_check(x, elections_add_unclean(c, records), MAX_ELECTIONS, c->config.unclean_check_ms);
    if (x->mono_ms >= c->expiry_ms)
        c->expiry_ms =
            next_check(x, tokens_add_expired(c, x, records), MAX_EXPIRED, c->config.token_check_ms);
    if (idle_matters(c) && x->mono_ms >= c->idle_ms) {
        c->idle_ms = x->mono_ms + c->config.max_idle_ms;
        if (records->n == 0) record_add_no_op(records, 0, &(struct no_op_record){0});
    }
}

void controller_allocate_producer_ids(struct controller *c, const struct controller_context *x,
                                      const struct allocate_producer_ids_request *request,
                                      struct allocate_producer_ids_response *response,
                                      struct record_list *records) {
    allocate_producer_ids_response_init(response);
    response->error_code = broker_check_epoch(c->image, request->broker_id, request->broker_epoch);
    if (response->error_code) return;
    int64_t first = c->image->next_producer_id < 0 ? 0 : c->image->next_producer_id;
    if (first > INT64_MAX - PRODUCER_ID_BLOCK) {
        response->error_code = KERR_UNKNOWN_SERVER_ERROR;
        return;
    }
    struct producer_ids_record rec = {.broker_id = request->broker_id,
                                      .broker_epoch = request->broker_epoch,
                                      .next_producer_id = first + PRODUCER_ID_BLOCK};
    record_add_producer_ids(records, 0, &rec);
    response->producer_id_start = first;
    response->producer_id_len = PRODUCER_ID_BLOCK;
}
