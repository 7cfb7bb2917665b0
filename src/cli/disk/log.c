/* ottla log dump|verify|scrub: the tables. */
#include "cli/disk/log.h"

#include "cli/cli.h"

static const struct cli_option dump_options[] = {
    {'d', "deep", NULL, "show every record, not only the batches"},
    {0, "print-data", NULL, "show every record with its key and value"},
    {0, "decode", "WHAT", "the type of the records (default: from the directory's name)",
     "none metadata offsets transactions share"},
    {0, "from", "OFFSET", "start with the batch that has this offset"},
    {'n', "count", "N", "stop after this many batches"},
    {0},
};
static const struct cli_example dump_examples[] = {
    {"ottla log dump data/orders-0/00000000000000000000.log", "the batches of a segment"},
    {"ottla log dump --print-data --from 1000 -n 1 data/orders-0/*.log", "the records around offset 1000"},
    {"ottla log dump data/__cluster_metadata-0/*.log data/__cluster_metadata-0/*.checkpoint",
     "metadata, decoded"},
    {"ottla log dump --json data/__consumer_offsets-3/*.log | jq .value", "committed offsets and groups"},
    {"ottla log dump data/orders-0/00000000000000000000.index", "an index"},
    {0},
};
static const struct cli_option verify_options[] = {
    {'a', "against", "DIR", "compare with the same partitions of another node; may be repeated",
     .hint = HINT_DIR},
    {0},
};
static const struct cli_example verify_examples[] = {
    {"ottla log verify data", "a whole log directory"},
    {"ottla log verify data/orders-0", "one partition: segments, indexes, snapshots"},
    {"ottla log verify /srv/1/data --against /srv/2/data", "replicas, byte for byte"},
    {"ottla log verify --json data | jq .problems", "as JSON"},
    {0},
};
static const struct cli_option scrub_options[] = {
    {0, "node", "ID", "only this broker or controller"},
    {0, "status", NULL, "do not start a scrub; show the last one, and what is damaged or lost"},
    {0, "no-wait", NULL, "start the scrub, but do not wait for it to finish"},
    {0},
};
static const struct cli_example scrub_examples[] = {
    {"ottla log scrub", "check all logs of all nodes now"},
    {"ottla log scrub --node 2 --no-wait", "check one node, such as after disk errors"},
    {"ottla log scrub --status", "what is known to be damaged or lost"},
    {0},
};
static const char scrub_details[] =
    "Running nodes read all their logs from disk, and repair damage from other replicas. Each directory\n"
    "is read at ottla.scrub.max.bytes.per.second, and the scrub continues if this command is interrupted.\n"
    "Afterwards the replicas of each partition are compared, unless --node is given. Needs Alter on the\n"
    "cluster; --status needs Describe. The exit status is 1 if a node, directory or replica was skipped,\n"
    "if replicas differ, or if any records remain damaged or lost.";
static const char dump_details[] =
    "FILE may be .log, .checkpoint, .index, .timeindex, .txnindex, .snapshot, a checkpoint file, "
    "meta.properties,\n"
    "partition.metadata or quorum-state. Nothing is changed; a broker may be running.";
static const char verify_details[] =
    "Reads segments with their indexes, producer snapshots and checkpoints, and prints a line for each "
    "problem: the file, the\n"
    "byte, what is wrong. Nothing is changed. The end of a log that a broker is writing may look torn.\n"
    "Leader epochs are compared with leader-epoch-checkpoint; the newest ones only after a clean stop.\n"
    "--against compares the range of offsets that both replicas have, batch by batch and byte for byte.\n"
    "In compacted logs it compares the records that both still have.";
static const struct cli_command commands[] = {
    {"dump", "FILE...", "print the contents of segments, indexes and snapshots", log_dump, NULL, dump_options,
     dump_examples, dump_details, CLI_JSON, HINT_FILE, 1, -1},
    {"verify", "PATH...", "check files, partitions or log directories", log_verify, NULL, verify_options,
     verify_examples, verify_details, CLI_JSON, HINT_FILE, 1, -1},
    {"scrub", NULL, "make running nodes check and repair their logs now", log_scrub, NULL, scrub_options,
     scrub_examples, scrub_details, CLI_CLIENT | CLI_JSON},
    {0},
};
const struct cli_command cli_log_command = {"log", .summary = "read and check the files of a log directory",
                                            .commands = commands};
