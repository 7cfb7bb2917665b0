/* Registrations and the steps in the life of a broker (ClusterControlManager,
 * ReplicationControlManager.handleBroker…). Heartbeats take them (heartbeat.c); for the broker that runs in
 * the same process the server may call them itself. */
#include "api/broker_registration.h"
#include "api/controller_registration.h"
#include "api/unregister_controller.h"
#include "base/assert.h"
#include "kafka/features/version.h"
#include "node/cluster/controller/links.h"
#include "records/metadata.h"

enum { CHANGE_SET = 1, CHANGE_CLEAR = -1 }; /* BrokerRegistrationFencingChange and its like */
enum {
    FIRST_CHANGE_WITH_CORDONED = 3,
    REGISTERED_MAX = 1000 /* listeners, features, directories of one node */
};

int16_t broker_check_epoch(const struct image *i, int32_t id, int64_t epoch) {
    const struct broker *b = image_broker(i, id);
    return b && b->epoch == epoch ? 0 : KERR_STALE_BROKER_EPOCH;
}

/* Are the directories real, different, and no other broker's? */
static int16_t check_dirs(const struct image *i, const struct broker_registration_request *r) {
    if (i->metadata_version < MV_3_7_IV2) return 0;
    if (r->log_dirs_n <= 0) return KERR_INVALID_REGISTRATION;
    for (int32_t k = 0; k < r->log_dirs_n; k++) {
        if (directory_is_reserved(&r->log_dirs[k])) return KERR_INVALID_REGISTRATION;
        for (int32_t m = 0; m < k; m++)
            if (uuid_equal(&r->log_dirs[k], &r->log_dirs[m])) return KERR_INVALID_REGISTRATION;
        for (int32_t b = 0; b < image_brokers_n(i); b++) {
            const struct broker *other = image_broker_at(i, b);
            for (int32_t m = 0; other->id != r->broker_id && m < other->dirs_n; m++)
                if (uuid_equal(&r->log_dirs[k], &other->dirs[m])) return KERR_INVALID_REGISTRATION;
        }
    }
    return 0;
}

static int16_t level_of(const struct image *i, int16_t kraft_version, struct kstr feature) {
    if (kstr_is(feature, KRAFT_VERSION)) return kraft_version;
    for (int32_t f = 0; f < image_features_n(i); f++)
        if (kstr_is(feature, image_feature_at(i, f).name)) return image_feature_at(i, f).level;
    return 0;
}

/* does the broker support every finalized feature at its level? One that it does not name it supports
 * at 0 only. */
static int16_t check_features(const struct image *i, int16_t kraft_version,
                              const struct broker_registration_request *r) {
    bool has_mv = false, has_kraft = false;
    for (int32_t k = 0; k < r->features_n; k++) {
        const struct broker_registration_request_feature *f = &r->features[k];
        int16_t level = level_of(i, kraft_version, f->name);
        if (level < f->min_supported_version || level > f->max_supported_version)
            return KERR_UNSUPPORTED_VERSION;
        has_mv |= kstr_is(f->name, METADATA_VERSION);
        has_kraft |= kstr_is(f->name, KRAFT_VERSION);
    }
    if (!has_mv) return KERR_INVALID_REGISTRATION;
    if (!has_kraft && kraft_version > 0) return KERR_UNSUPPORTED_VERSION;
    for (int32_t f = 0; f < image_features_n(i); f++) {
        bool named = false;
        for (int32_t k = 0; k < r->features_n && !named; k++)
            named = kstr_is(r->features[k].name, image_feature_at(i, f).name);
        if (!named) return KERR_UNSUPPORTED_VERSION;
    }
    return 0;
}

static void fill_registration(struct register_broker_record *rec, const struct broker_registration_request *r,
                              const struct image *i, struct arena *a) {
    rec->broker_id = r->broker_id;
    rec->incarnation_id = r->incarnation_id;
    rec->rack = r->rack;
    rec->end_points = arena_calloc(a, (size_t)r->listeners_n, sizeof *rec->end_points);
    rec->features = arena_calloc(a, (size_t)r->features_n, sizeof *rec->features);
    ASSERT(rec->end_points && rec->features);
    rec->end_points_n = r->listeners_n;
    rec->features_n = r->features_n;
    for (int32_t k = 0; k < r->listeners_n; k++)
        rec->end_points[k] = (struct register_broker_record_broker_endpoint){
            r->listeners[k].name, r->listeners[k].host, r->listeners[k].port,
            r->listeners[k].security_protocol};
    for (int32_t k = 0; k < r->features_n; k++)
        rec->features[k] = (struct register_broker_record_broker_feature){
            r->features[k].name, r->features[k].min_supported_version, r->features[k].max_supported_version};
    if (i->metadata_version >= MV_3_7_IV2) {
        rec->log_dirs = r->log_dirs;
        rec->log_dirs_n = r->log_dirs_n;
    }
}

/* Does it listen where the registered one did? */
static bool same_address(const struct broker *b, const struct broker_registration_request *r) {
    for (int32_t i = 0; i < b->endpoints_n; i++)
        for (int32_t k = 0; k < r->listeners_n; k++)
            if (b->endpoints[i].port == r->listeners[k].port &&
                kstr_is(r->listeners[k].host, b->endpoints[i].host))
                return true;
    return false;
}

/* the process that has the id, as far as another one must know. */
enum former { FORMER_NONE, FORMER_LIVES, FORMER_DOUBTFUL };

static enum former former_of(const struct controller *c, const struct controller_context *x,
                             const struct broker_registration_request *r) {
    const struct broker *old = image_broker(c->image, r->broker_id);
    /* A broker that registers in this process is the only one with its id. */
    if (!old || x->own || uuid_equal(&old->incarnation, &r->incarnation_id)) return FORMER_NONE;
    const struct session *s = session_find(c, old->id, old->epoch);
    if (!session_valid(c, s, x->mono_ms)) return FORMER_NONE;
    return s->cut && same_address(old, r) ? FORMER_DOUBTFUL : FORMER_LIVES;
}

bool controller_doubts_former(const struct controller *c, const struct controller_context *x,
                              const struct broker_registration_request *r) {
    return former_of(c, x, r) == FORMER_DOUBTFUL;
}

/* What is wrong with a registration; the first thing counts. */
static int16_t check_registration(const struct controller *c, const struct controller_context *x,
                                  const struct broker_registration_request *r) {
    if (!kstr_is(r->cluster_id, c->config.cluster_id)) return KERR_INCONSISTENT_CLUSTER_ID;
    if (r->listeners_n > REGISTERED_MAX || r->features_n > REGISTERED_MAX || r->log_dirs_n > REGISTERED_MAX)
        return KERR_INVALID_REGISTRATION;
    enum former former = former_of(c, x, r);
    if (former == FORMER_LIVES || (former == FORMER_DOUBTFUL && !x->former_silent))
        return KERR_DUPLICATE_BROKER_REGISTRATION;
    if (r->is_migrating_zk_broker) return KERR_BROKER_ID_NOT_REGISTERED;

    bool knows_links = false;
    for (int32_t k = 0; k < r->features_n; k++) knows_links |= kstr_is(r->features[k].name, LINKS_FEATURE);
    if (!knows_links && links_in_use(c->image)) return KERR_UNSUPPORTED_VERSION;

    int16_t code = check_dirs(c->image, r);
    return code ? code : check_features(c->image, x->kraft_version, r);
}

void controller_register_broker(struct controller *c, const struct controller_context *x,
                                const struct broker_registration_request *request,
                                struct broker_registration_response *response, struct record_list *records) {
    const struct image *i = c->image;
    broker_registration_response_init(response);
    const struct broker *old = image_broker(i, request->broker_id);
    response->error_code = check_registration(c, x, request);
    if (response->error_code) return;

    /* After a crash, its registration would change each partition a second time anyway. */
    bool amends = old && uuid_equal(&old->incarnation, &request->incarnation_id);
    bool clean = old && old->epoch == request->previous_broker_epoch;
    if (clean && !amends && !x->own && session_awaits_wave(c, old, x->mono_ms)) {
        response->error_code = KERR_DUPLICATE_BROKER_REGISTRATION; /* it asks again in a moment */
        return;
    }

    struct register_broker_record rec;
    register_broker_record_init(&rec);
    fill_registration(&rec, request, i, &records->arena);
    if (amends) {
        rec.fenced = old->fenced;
        rec.in_controlled_shutdown = old->in_controlled_shutdown;
        rec.broker_epoch = old->epoch;
    } else {
        /* A broker that was unregistered meanwhile may still be eligible, and it is not known how it
         * stopped. */
        const struct broker now = {.id = request->broker_id, .dirs = rec.log_dirs, .dirs_n = rec.log_dirs_n};
        if (!clean)
            elections_add(c, NO_LEADER, NO_LEADER, request->broker_id, records);
        else if (image_feature(i, ELR_VERSION) > 0)
            elections_add_restarted(c, &now, records);
        else
            elections_add(c, request->broker_id, NO_LEADER, NO_LEADER, records);
        rec.broker_epoch = x->next_offset + records->n; /* */
    }
    /* A broker in this process sends no heartbeats, whichever controller has registered it before. */
    if (!amends || x->own) session_begin(c, request->broker_id, rec.broker_epoch, x->own, x->mono_ms);
    records->atomic = false; /* the registration is the last: a new try cleans up what a failure left */
    record_add_register_broker(records, mv_register_broker_version(i->metadata_version), &rec);
    response->broker_epoch = rec.broker_epoch;
}

void controller_register_controller(struct controller *c, const struct controller_context *x,
                                    const struct controller_registration_request *request,
                                    struct controller_registration_response *response,
                                    struct record_list *records) {
    controller_registration_response_init(response);
    if (c->image->metadata_version < MV_3_7_IV0) {
        response->error_code = KERR_UNSUPPORTED_VERSION;
        response->error_message =
            KSTR("The current MetadataVersion is too old to support controller registrations.");
        return;
    }
    if (request->listeners_n > REGISTERED_MAX || request->features_n > REGISTERED_MAX) {
        response->error_code = KERR_INVALID_REGISTRATION;
        return;
    }

    bool knows_links = false;
    for (int32_t k = 0; k < request->features_n; k++)
        knows_links |= kstr_is(request->features[k].name, LINKS_FEATURE);
    if (!knows_links && links_in_use(c->image)) {
        response->error_code = KERR_UNSUPPORTED_VERSION;
        response->error_message = KSTR("This cluster has mirrors, which only ottla can keep read-only.");
        return;
    }

    struct register_controller_record rec;
    register_controller_record_init(&rec);
    rec.controller_id = request->controller_id;
    rec.incarnation_id = request->incarnation_id;
    rec.end_points = arena_calloc(&records->arena, (size_t)request->listeners_n, sizeof *rec.end_points);
    rec.features = arena_calloc(&records->arena, (size_t)request->features_n, sizeof *rec.features);
    ASSERT(rec.end_points && rec.features);
    rec.end_points_n = request->listeners_n;
    rec.features_n = request->features_n;
    for (int32_t k = 0; k < request->listeners_n; k++)
        rec.end_points[k] = (struct register_controller_record_controller_endpoint){
            request->listeners[k].name, request->listeners[k].host, request->listeners[k].port,
            request->listeners[k].security_protocol};
    for (int32_t k = 0; k < request->features_n; k++)
        rec.features[k] = (struct register_controller_record_controller_feature){
            request->features[k].name, request->features[k].min_supported_version,
            request->features[k].max_supported_version};
    record_add_register_controller(records, 0, &rec);
}

static void add_change(int32_t broker, int64_t epoch, int8_t fenced, int8_t shutdown,
                       struct record_list *records) {
    struct broker_registration_change_record rec;
    broker_registration_change_record_init(&rec);
    rec.broker_id = broker;
    rec.broker_epoch = epoch;
    rec.fenced = fenced;
    rec.in_controlled_shutdown = shutdown;
    record_add_broker_registration_change(records, shutdown ? 1 : 0, &rec);
}

int16_t controller_unfence_broker(struct controller *c, int32_t broker, int64_t epoch,
                                  struct record_list *records) {
    int16_t code = broker_check_epoch(c->image, broker, epoch);
    if (code || !image_broker(c->image, broker)->fenced) return code;
    records->atomic = false;
    add_change(broker, epoch, CHANGE_CLEAR, 0, records);
    elections_add(c, NO_LEADER, broker, NO_LEADER, records);
    return 0;
}

int16_t controller_begin_shutdown(struct controller *c, int32_t broker, int64_t epoch,
                                  struct record_list *records) {
    int16_t code = broker_check_epoch(c->image, broker, epoch);
    if (code) return code;
    records->atomic = false;
    if (!image_broker(c->image, broker)->in_controlled_shutdown)
        add_change(broker, epoch, 0, CHANGE_SET, records);
    elections_add(c, broker, NO_LEADER, NO_LEADER, records);
    return 0;
}

void broker_add_fence(const struct broker *b, struct record_list *records) {
    add_change(b->id, b->epoch, CHANGE_SET, 0, records);
}

int16_t controller_fence_broker(struct controller *c, int32_t broker, int64_t epoch,
                                struct record_list *records) {
    int16_t code = broker_check_epoch(c->image, broker, epoch);
    if (code || image_broker(c->image, broker)->fenced) return code;
    records->atomic = false;
    elections_add(c, broker, NO_LEADER, NO_LEADER, records);
    broker_add_fence(image_broker(c->image, broker), records);
    return 0;
}

/* A broker that has not said anything has none. */
static bool same_dirs(const struct broker *b, const struct uuid *dirs, int32_t n) {
    int32_t before = b->cordoned_n > 0 ? b->cordoned_n : 0;
    for (int32_t i = 0; i < n; i++)
        if (!uuids_have(b->cordoned, before, &dirs[i])) return false;
    return before == n;
}

int16_t controller_cordon(struct controller *c, int32_t broker, int64_t epoch, const struct uuid *dirs,
                          int32_t n, struct record_list *records) {
    struct broker_registration_change_record rec;
    int16_t code = broker_check_epoch(c->image, broker, epoch);
    if (code || c->image->metadata_version < MV_4_3_IV0 || same_dirs(image_broker(c->image, broker), dirs, n))
        return code;
    broker_registration_change_record_init(&rec);
    rec.broker_id = broker;
    rec.broker_epoch = epoch;
    rec.cordoned_log_dirs = (struct uuid *)(uintptr_t)dirs;
    rec.cordoned_log_dirs_n = n;
    record_add_broker_registration_change(records, FIRST_CHANGE_WITH_CORDONED, &rec);
    return 0;
}

static struct api_error check_unregistration(const struct controller *c, const struct controller_context *x,
                                             int32_t id) {
    if (id == c->config.node_id)
        return (struct api_error){KERR_INVALID_REQUEST,
                                  "Controller cannot unregister itself while it is active."};
    if (c->image->metadata_version < MV_4_4_IV2)
        return (struct api_error){
            KERR_UNSUPPORTED_VERSION,
            "The current MetadataVersion is too old to support controller unregistration."};
    if (!image_controller(c->image, id))
        return api_error_printf(x->arena, KERR_CONTROLLER_ID_NOT_REGISTERED,
                                "Controller ID %d is not currently registered.", id);
    return API_OK;
}

void controller_unregister_controller(struct controller *c, const struct controller_context *x,
                                      const struct unregister_controller_request *request,
                                      struct unregister_controller_response *response,
                                      struct record_list *records) {
    struct api_error error = check_unregistration(c, x, request->controller_id);
    unregister_controller_response_init(response);
    if (api_failed(error)) {
        response->error_code = error.code;
        response->error_message = kstr_of(error.message);
        return;
    }
    record_add_unregister_controller(records, 0,
                                     &(struct unregister_controller_record){request->controller_id});
    records->atomic = true;
}

int16_t controller_unregister_broker(struct controller *c, int32_t broker, struct record_list *records) {
    const struct broker *b = image_broker(c->image, broker);
    if (!b) return KERR_BROKER_ID_NOT_REGISTERED;
    records->atomic = false; /* where it is eligible it stays so, until it registers again */
    elections_add(c, broker, NO_LEADER, NO_LEADER, records);
    record_add_unregister_broker(records, 0, &(struct unregister_broker_record){b->id, b->epoch});

    /* Another machine may get its id. */
    char key[MAINTENANCE_KEY_MAX];
    struct config_record end = {CONFIG_BROKER, KSTR(""), kstr_of(maintenance_key(broker, key)), KSTR_NULL};
    if (image_has_in_maintenance(c->image, broker)) record_add_config(records, 0, &end);
    return 0;
}
