/* A client of a simulated cluster. It knows the leaders of its topic's partitions, and has a connection to
 * each node. It runs as a task on its own host; calls block. */
#ifndef OTTLA_SIM_CLIENT_H
#define OTTLA_SIM_CLIENT_H

#include "base/arena.h"
#include "base/random.h"
#include "client/connection.h"
#include "sim/cluster.h"

enum { SIM_NO_ANSWER = -2 };                 /* returned in place of an error code */
enum { SIM_LATEST = -1, SIM_EARLIEST = -2 }; /* timestamps of ListOffsets */

struct sim_actor;
struct fetch_response_partition_data;

struct sim_client {
    struct cluster *cluster; /* has what the clients know */
    struct cluster *site;    /* has the nodes that it talks to: the same, unless there is a link */
    bool roams;              /* it moves with the clients of a link (sim_client_rest) */
    int moves;               /* that it has made */
    struct sim_host *host;
    struct random random;
    struct client_connection connections[CLUSTER_MEMBERS];
    int opened[CLUSTER_MEMBERS]; /* how often each connection was opened */
    const char *topic;           /* the topic that it works with; CLUSTER_TOPIC at first */
    /* for each partition, the index of the member that leads it; -1: unknown */
    int leaders[HISTORY_PARTITIONS];
    int32_t epochs[HISTORY_PARTITIONS]; /* the epoch of each leader */
    int number;                         /* its number among the clients of its kind */
    char name[32];
    void (*run)(struct sim_client *c);
};

/* Starts a client on a host of its own. It counts as one of cluster->clients until run() returns. */
void sim_client_start(struct sim_client *c, struct cluster *cluster, const char *kind, int number,
                      void (*run)(struct sim_client *c));
/* Closes its connections if they are to another cluster. */
void sim_client_go_to(struct sim_client *c, struct cluster *site);
/* Begins an actor under the client's name. Call it before the client draws anything else. */
void sim_client_init_actor(struct sim_client *c, struct sim_actor *actor);
uint64_t sim_client_below(struct sim_client *c, uint64_t n);
/* The open connection to a member; NULL, after a short pause, if there is none. */
struct client_connection *sim_client_connect(struct sim_client *c, int member);
/* The same for any broker. */
struct client_connection *sim_client_any(struct sim_client *c);
/* The open connection to the partition's leader, or NULL. */
struct client_connection *sim_client_leader(struct sim_client *c, int32_t partition);
/* The open connection to the replica that a consumer should read from: the leader, or now and then any other,
 * because followers serve consumers, too. *member: its index. */
struct client_connection *sim_client_replica(struct sim_client *c, int32_t partition, bool anywhere,
                                             int *member);
/* Creates a topic; tries until it succeeds. configs: "KEY=VALUE", up to a NULL; may be NULL. */
void sim_client_create(struct sim_client *c, const char *name, int32_t partitions,
                       const char *const *configs);
/* Asks for the id of a new idempotent producer, whose epoch is 0. false: not possible now. */
bool sim_client_producer_id(struct sim_client *c, int64_t *id);
/* Both concern the client's topic, and return an error code or SIM_NO_ANSWER. The first sends one batch with
 * acks=all. The second names the leader epoch. */
int16_t sim_client_produce(struct sim_client *c, struct client_connection *k, int32_t partition,
                           uint8_t *batch, size_t size, int64_t *offset);
int16_t sim_client_list_offset(struct sim_client *c, struct client_connection *k, int32_t partition,
                               int64_t timestamp, int64_t *offset);
/* The same from any replica, up to its log end. */
int16_t sim_client_list_offset_of_replica(struct sim_client *c, struct client_connection *k,
                                          int32_t partition, int64_t timestamp, int64_t *offset);
/* Reads a few committed records of the client's topic, without waiting for any. NULL: an error, no answer, or
 * k is NULL. */
const struct fetch_response_partition_data *sim_client_fetch_committed(struct sim_client *c,
                                                                       struct client_connection *k,
                                                                       int32_t partition, int64_t offset,
                                                                       struct arena *a);
/* The member that coordinates a group or a transactional id; -1: unknown for now. */
int sim_client_coordinator(struct sim_client *c, const char *key, bool transactions);
/* Forgets the leader, because it has changed or does not answer. The next call looks for the new one. */
void sim_client_forget(struct sim_client *c, int32_t partition);
/* Sends a request and waits for the response, for at most ms. Uses the highest version that both sides know,
 * but at most at_most. 0 or the connection's error. */
int sim_client_call(struct sim_client *c, struct client_connection *k, int16_t key, int16_t at_most,
                    const void *request, void *response, struct arena *a, int ms);
/* The member that commits offsets of CLUSTER_TOPIC. */
struct sim_member {
    const char *group, *id; /* id "": the group has no members */
    int32_t epoch;          /* or generation; -1: none */
};
/* Both return an error code, or SIM_NO_ANSWER (also when k is NULL), after at most ms. *offset -1: nothing is
 * committed. */
int16_t sim_client_commit(struct sim_client *c, struct client_connection *k, const struct sim_member *m,
                          int32_t partition, int64_t offset, int ms);
int16_t sim_client_committed(struct sim_client *c, struct client_connection *k, const char *group,
                             int32_t partition, int64_t *offset, int ms);
/* Checks an error code against H13 and returns it. */
int16_t sim_client_code(struct sim_client *c, int16_t key, int16_t code);
void sim_client_pause(struct sim_client *c, int most_ms);
/* The same between two pieces of work; most_ms may be 0. With a link, the client also waits here while the
 * director moves the clients. True: that happened, so coordinators and offsets are void (sim/linked.h). */
bool sim_client_rest(struct sim_client *c, int most_ms);
/* Reads and checks some records of a partition, notes that the cluster's group was given them, and moves
 * *offset forward. false: not possible now. */
bool sim_read_for_group(struct sim_client *c, int32_t partition, int64_t *offset);

/* The kinds of clients. */
void sim_producer(struct sim_client *c);       /* acks=all; odd ones are idempotent */
void sim_reader(struct sim_client *c);         /* fetches at random offsets until the cluster finishes */
void sim_wide_reader(struct sim_client *c);    /* waits at the ends of many partitions */
void sim_consumer(struct sim_client *c);       /* a member of the consumer group */
void sim_committer(struct sim_client *c);      /* commits offsets of its group and reads them */
void sim_transactor(struct sim_client *c);     /* counts in transactions */
void sim_auditor(struct sim_client *c);        /* reads what the transactors have committed */
void sim_classic(struct sim_client *c);        /* a member of the classic group */
void sim_sharer(struct sim_client *c);         /* a member of the share group */
void sim_letter_reader(struct sim_client *c);  /* reads its dead letters */
void sim_operator(struct sim_client *c);       /* moves partitions, elects leaders, changes configurations */
void sim_security_admin(struct sim_client *c); /* gives and takes rights, changes passwords */
void sim_admin(struct sim_client *c);          /* creates, deletes and lists topics */
void sim_retainer(struct sim_client *c);       /* checks the retention of tiered topics of its own */
void sim_table_writer(struct sim_client *c);   /* writes the compacted topic of a link */
void sim_ledger(struct sim_client *c); /* writes and checks the compacted topic of a cluster with a victim */
void sim_examiner(struct sim_client *c);  /* asks for the starts and ends of logs, and for times */
void sim_restorer(struct sim_client *c);  /* restores disks, and judges readers' positions */
void sim_stopwatch(struct sim_client *c); /* times its writes while a broker is slow */
void sim_director(struct sim_client *c);  /* promotes, fails over and reverses a link */
/* Reads every record once. A missing one breaks a promise. */
void sim_read_whole(struct sim_client *c);
/* Creates the topic. */
void sim_creator(struct sim_client *c);

#endif
