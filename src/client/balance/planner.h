/* Decides where replicas and leaders belong, so that brokers and their disks carry even loads. Brokers,
 * disks, racks and topics are indexes here, not ids. Pure: the same layout gives the same result.
 *
 * 1. A partition keeps its number of replicas. It never loses a rack, and its fullest rack never grows.
 * 2. A broker that is not open neither gains nor loses anything. A pinned partition stays as it is.
 * 3. A disk gains a replica only if it is open, and stays within the limit.
 * 4. Planning again changes nothing.
 * 5. A replica or a leadership moves only between brokers of the same rank, so preferred racks keep
 *    theirs. */
#ifndef OTTLA_CLIENT_BALANCE_PLANNER_H
#define OTTLA_CLIENT_BALANCE_PLANNER_H

#include <stdbool.h>
#include <stdint.h>

/* Every replica carries the loads before LOAD_LEADERS; only the preferred leader carries the rest. */
enum load { LOAD_BYTES, LOAD_TRAFFIC, LOAD_REPLICAS, LOAD_LEADERS, LOAD_LEADER_TRAFFIC, LOADS };

/* A log directory. */
struct layout_disk {
    int64_t capacity, used; /* bytes of its file system; capacity > 0 if its broker is open */
    bool is_open;           /* it takes new replicas */
    int64_t bytes;          /* the total size of its replicas; from layout_count */
};

struct layout_broker {
    int32_t rack;
    int32_t first_disk, disks_n;
    bool is_open;        /* it takes part */
    bool is_dead;        /* its replicas are to be rebuilt elsewhere; it is not open */
    bool lacks_rack;     /* no other broker has its `rack` then */
    int64_t load[LOADS]; /* from layout_count */
};

struct layout_replica {
    int32_t broker, disk;
};

struct layout_partition {
    struct layout_replica *replicas;
    int32_t replicas_n, topic;
    int64_t bytes;   /* the size of one replica */
    int64_t traffic; /* bytes a second that producers write */
    bool is_pinned;
    const int32_t *ranks; /* for each broker, as leader_rank gives them; NULL: all are equal */
};

/* The caller owns the arrays. */
struct layout {
    struct layout_broker *brokers;
    struct layout_disk *disks;
    struct layout_partition *partitions;
    int32_t brokers_n, disks_n, partitions_n, topics_n;
};

struct planner_limits {
    double tolerance; /* two loads are even if they differ by at most this fraction of the average; > 0 */
    double max_disk;  /* the fraction of a disk that moves may fill */
};

/* Adds up the loads of brokers and disks. */
void layout_count(struct layout *l);
/* The place of the broker among the partition's replicas; -1: it has none. */
int32_t layout_find_replica(const struct layout_partition *p, int32_t broker);
/* The place of the preferred leader: the first replica with the lowest rank. All its brokers must be
 * known. */
int32_t layout_find_leader(const struct layout_partition *p);
/* May the disk take that many more bytes? */
bool layout_has_room(const struct layout_disk *d, int64_t bytes, double max_disk);
/* The broker's disk that is emptiest with these bytes; -1: none has room. */
int32_t layout_choose_disk(const struct layout *l, int32_t broker, int64_t bytes, double max_disk);
/* Moves the partition's replica off that broker, and updates the loads and `used`. */
void layout_move_replica(struct layout *l, struct layout_partition *p, int32_t from,
                         struct layout_replica to);

/* Rearranges the replicas in place, and updates the loads and `used`. Returns whether all loads are even now;
 * racks, full disks or large partitions may prevent that. Aborts without memory. */
bool planner_balance(struct layout *l, struct planner_limits limits);

#endif
