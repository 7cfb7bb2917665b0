#include "client/admin/clock.h"

#include <stdlib.h>

#include "api/api_versions.h"
#include "base/io/clock.h"
#include "base/io/clock_correction.h"
#include "client/admin/quorum.h"
#include "client/admin/send.h"
#include "client/cluster_clock.h"

enum { BROKERS_ASKED = 5, ASK_MS = 2000, AGREEING_MS = 100 };

/* The request only opens the connections. */
static void read_more_clocks(struct admin *admin, const int32_t *brokers, int count) {
    struct api_versions_request request;
    struct api_versions_response response;
    api_versions_request_init(&request);
    request.client_software_name = KSTR("ottla");
    request.client_software_version = KSTR(OTTLA_VERSION);

    for (int i = 0; i < count && i < BROKERS_ASKED; i++)
        (void)admin_send_node(admin, brokers[i], ASK_MS, API_API_VERSIONS, &request, &response);
}

/* A leader is always caught up with itself, so that time is its present one. */
static void read_controllers_clock(struct admin *admin) {
    struct quorum_view quorum;
    int64_t asked_ms = clock_mono_ms();
    if (quorum_try(admin, &quorum) && quorum.leader)
        cluster_clock_note(quorum.leader->replica_id, quorum.leader->last_caught_up_timestamp, asked_ms);
}

int admin_learn_time(struct admin *admin) {
    const int32_t *brokers;
    int count;
    if (admin_done(admin, admin_try_nodes(admin, &brokers, &count))) return ADMIN_FAILED;

    /* Two clocks that agree need no third. */
    if (!cluster_clock_is_known())
        read_controllers_clock(admin);
    else if (llabs(clock_correction_ms()) > AGREEING_MS)
        read_more_clocks(admin, brokers, count);
    return 0;
}
