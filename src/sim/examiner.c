/* F2 and F3 (sim/episodes.h): asks leaders where their logs start and end, and for records by their time. */
#include "base/io/clock.h"
#include "node/cluster/image/image.h"
#include "sim/client.h"

enum { PAUSE_MS = 150 };

/* Asks the leader. False: it gives no answer, or has been deposed meanwhile, and may not know better. */
static bool ask_leader(struct sim_client *c, int32_t partition, int64_t timestamp, int64_t *offset) {
    struct client_connection *k = sim_client_leader(c, partition);
    if (!k || sim_client_list_offset(c, k, partition, timestamp, offset)) return false;

    const struct partition *now = cluster_partition(c->cluster, c->topic, partition);
    return now && now->leader_epoch == c->epochs[partition];
}

static const char *leader_name(const struct sim_client *c, int32_t partition) {
    return c->cluster->members[c->leaders[partition]].name;
}

static void check_start_and_end(struct sim_client *c, int topic, int32_t partition) {
    struct client_history *h = &c->cluster->history;
    const struct watch_partition *known = &c->cluster->watch.partitions[topic][partition];
    int64_t deleted = known->deleted, start, end;
    int64_t acknowledged = topic == WATCH_RECORDS ? h->partitions[partition].end : known->end;

    if (!ask_leader(c, partition, SIM_EARLIEST, &start)) return;
    if (start < deleted || start > known->deletable)
        client_history_broken(h, "F2: %s-%d starts at %lld on %s; %lld are deleted, and at most %lld",
                              c->topic, partition, (long long)start, leader_name(c, partition),
                              (long long)deleted, (long long)known->deletable);

    if (ask_leader(c, partition, SIM_LATEST, &end) && end < acknowledged)
        client_history_broken(h, "F2: %s-%d ends at %lld on %s; committed is up to %lld", c->topic, partition,
                              (long long)end, leader_name(c, partition), (long long)acknowledged);
}

/* The witness is a replica that nothing has harmed. It is asked first, so its answer is committed by the time
 * that the leader is asked. */
static void check_lookup(struct sim_client *c, int32_t partition, int64_t timestamp) {
    struct cluster *cluster = c->cluster;
    int witness = (int)sim_client_below(c, (uint64_t)cluster->brokers_n);
    int64_t committed = cluster->history.partitions[partition].end, expected, found;
    if (&cluster->members[witness] == cluster->victim || !sim_client_leader(c, partition)) return;
    if (!cluster_has_in_isr(cluster, c->topic, partition, witness)) return;

    struct client_connection *k = sim_client_connect(c, witness);
    if (!k || sim_client_list_offset_of_replica(c, k, partition, timestamp, &expected)) return;
    if (expected < 0 || expected >= committed || !cluster_has_in_isr(cluster, c->topic, partition, witness))
        return;

    if (ask_leader(c, partition, timestamp, &found) && found != expected)
        client_history_broken(&cluster->history,
                              "F3: time %lld of %s-%d is at offset %lld on %s, and at %lld on %s",
                              (long long)timestamp, c->topic, partition, (long long)found,
                              leader_name(c, partition), (long long)expected, cluster->members[witness].name);
}

void sim_examiner(struct sim_client *c) {
    int64_t began_ms = clock_wall_ms();
    while (!c->cluster->ready) sim_client_pause(c, PAUSE_MS);

    while (!c->cluster->finishing) {
        int topic = (int)sim_client_below(c, WATCH_CLIENT_TOPICS);
        int32_t partition = (int32_t)sim_client_below(c, (uint64_t)c->cluster->partitions);
        c->topic = watch_topics[topic];
        sim_client_forget(c, partition);
        check_start_and_end(c, topic, partition);

        for (int i = 0; topic == WATCH_RECORDS && i < 4; i++)
            check_lookup(c, partition,
                         began_ms + (int64_t)sim_client_below(c, (uint64_t)(clock_wall_ms() - began_ms) + 1));
        sim_client_pause(c, PAUSE_MS);
    }
}
