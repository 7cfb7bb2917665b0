/* Watches the node's log directories: whether their disks answer, have room, and still hold the files. It has
 * a thread of its own, because the control thread may itself wait for the disk of the metadata. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_DISK_WATCH_H
#define OTTLA_NODE_SERVER_PARTITIONS_DISK_WATCH_H

struct disk_watch;
struct node;

/* All three on the thread that starts and stops the node. Stop it when the control thread has ended, and free
 * it when the workers have ended and the last mail is read. disk_watch_free allows NULL. */
struct disk_watch *disk_watch_start(struct node *n);
void disk_watch_stop(struct disk_watch *w);
void disk_watch_free(struct disk_watch *w);

#endif
