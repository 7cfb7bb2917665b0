/* The resources that this process uses. Any thread. */
#ifndef OTTLA_BASE_IO_PROCESS_PROCESS_H
#define OTTLA_BASE_IO_PROCESS_PROCESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct process_usage {
    int64_t resident_bytes, descriptors, descriptors_max;
    int64_t disk_read, disk_written; /* bytes that came from disks, and that were left for them */
    double cpu_seconds, started;     /* started: seconds since 1970 */
};
void process_usage(struct process_usage *u);
/* Bytes; 0 in a simulation. Unlike process_usage, it takes no longer with many descriptors. */
int64_t process_resident_bytes(void);
/* The same without its code and other files, as child_memory counts. */
int64_t process_own_bytes(void);
/* The folder that the program was started from, also after an upgrade has replaced its file. */
bool process_program_folder(char *folder, size_t size);
/* Processor time of all its threads, ms; 0 in a simulation. */
int64_t process_cpu_ms(void);
/* Returns freed memory, which the allocator would keep, to the machine. Allocations on other threads may wait
 * for this, tens of ms if it is much. */
void process_give_memory_back(void);
/* Before the first thread starts. All threads allocate from one heap, which costs some speed; in return
 * process_give_memory_back finds all that is free. */
void process_keep_one_heap(void);
/* For a short-lived process with one thread that allocates much: its heap has huge pages, and never
 * shrinks. */
void process_use_huge_heap(void);
/* If the machine or the control group runs out of memory, the kernel ends this process before a node, but
 * after the processes of base/io/process/child.h. */
void process_die_before_node(void);
/* Allocations beyond this fail, for good. Does nothing under a sanitizer, which maps terabytes. */
void process_limit_memory(int64_t bytes);
/* The same, but a child process, which inherits the limit, may set a higher one. */
void process_limit_own_memory(int64_t bytes);
/* From now on, a core dump of the process has none of its memory. True if this call made it so. */
bool process_dump_no_memory(void);
/* For errors after which the process cannot continue: ends it at once, in a simulation only the current
 * host's. */
_Noreturn void process_exit(int status);

#endif
