"""Plants bugs into the node, one at a time, which a simulation must find. Each is a change of
one line in the sources, or of the lines that guard the same thing. The changed files are compiled, and linked before the
other objects of the build folder."""
import json
import os
import re
import shlex
import subprocess
import sys

import planted_seeds
from search.shrinker import Script

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
SEEDS, SECONDS = 310, 30

# name: file, the original text (it must occur exactly once), its replacement, a pattern for the promises that the
# bug breaks, and more changes; for single nodes
PLANTED = {
    "a resting partition misses its changes": (
        "src/node/server/partitions/fetch/fetch_watch.c", "if (p->state != WATCHED_ABSENT) due", "if (p->state == WATCHED_ACTIVE) due", "H17"),
    "acknowledged before it is on the disk": (
        "src/node/storage/flush.c", "return l->open && l->end - log_flushed_offset(l) >=", "return 0 && l->end - log_flushed_offset(l) >=", "H"),
    "the journal is not replayed": (
        "src/node/storage/journal/journal_replay.c", "    if (!err && exists && !whole) {", "    if (!d) {", "H"),
    "the journal is trimmed before the segments are flushed": (
        "src/node/storage/journal/journal_trim.c", "        if (!err && !together) err = log_flush(l, now_ms);", "", "H"),
    "an offset's commit is answered before it is on the disk": (
        "src/node/server/partitions/own_append.c", "*waits = !replica_has_committed(p, *next);", "*waits = false;", "H7"),
    "the names of new segments are not synced": (
        "src/node/storage/flush.c", "w->dir = o->dir_unsynced;", "w->dir = false;", "H"),
    "a batch that comes again is not known": (
        "src/node/storage/producers/producers.c", "    if (batch_producer_epoch(b) != e->epoch) return NULL;", "    if (b) return NULL;", "H8"),
    "the metadata is not synced": (
        "src/node/cluster/log/drive.c", "int err = k->settled ? log_flush(k->log, kraft_wall_ms(k)) : 0;", "int err = 0;", ""),
    "a reader is not told what is aborted": (
        "src/node/server/handlers/fetch.c", "    if (!p->slice.aborted_count) return;", "    if (p) return;", "H10"),
    "a transaction's offsets are in force before its end": (
        "src/node/coordinator/group/record.c", "    if (producer_id >= 0) {", "    if (!k) {", "H10"),
    "a reader of committed records is given those of open transactions": (
        "src/node/server/partitions/fetch/fetch_read.c", "f->read_committed ? p->last_stable : p->high_watermark;\n    if (f->for_repair)",
        "p->high_watermark;\n    if (f->for_repair)", "H10"),
    "the cleaner drops the newest record of a key, too": (
        "src/node/storage/cleaner/clean_batch.c", "if (r->offset < offset_map_get(", "if (r->offset <= offset_map_get(", ""),
    "what a failed sync gave up is read from the cache": (
        "src/node/storage/recovery/recover_segments.c", "    if (!err && l->trust == TRUST_FLUSHED) file_forget(s->files->data);", "", "H"),
    "a network loop writes without a job": (
        "src/node/server/network/appender.c", "    submit_job(f);\n}", "    append_to_directory(&f->job);\n    submit_job(f);\n}", "Aborted"),
    "an append keeps its log's lock for the disk": (
        "src/node/server/network/appender.c", "    log_admit_readers(p->log);", "", "Aborted"),
    "a disk that has failed is trusted after a restart": (
        "src/node/storage/directory/logdir.c", "    write_marks_void(d);\n    LOG_ERROR", "    LOG_ERROR", "H"),
}

# the same for clusters of three nodes; after the word there may be a second change
CLUSTER = {
    "a follower does not wake its consumers": (
        "src/node/replica/follow.c", "    if (moved) replica_wake(f->replica);", "    (void)moved;", "H17"),
    "a follower truncates to its high watermark": (
        "src/node/replica/follow.c", "if (!err && log_latest_epoch(log) < 0 && log_end_offset", "if (!err && log_end_offset", ""),
    "the leader does not look at the epoch that a follower has": (
        "src/node/replica/serve.c", "    if (q->last_epoch < 0) return KERR_NONE;",
        "    if (q) return KERR_NONE;", "C"),
    "those that are not in sync are counted, too": (
        "src/node/replica/replica.c", "p->isr_n >= replica_min_isr(p); }", "p->replicas_n >= replica_min_isr(p); }", ""),
    "acknowledged before the others have it": (
        "src/node/server/handlers/produce.c", "    if (all ? replica_has_committed(replica, end) :", "    if (all ||", ""),
    "a follower gives consumers what is not committed": (
        "src/node/server/partitions/fetch/fetch_read.c", "    p->high_watermark = log_high_watermark(log);",
        "    p->high_watermark = p->replica->leads ? log_high_watermark(log) : log_end_offset(log);", "C4"),
    "a fetch that names an older leader epoch is served": (
        "src/node/replica/replica.c", "return epoch < p->leader_epoch ? KERR_FENCED_LEADER_EPOCH :", "return epoch < p->leader_epoch ? KERR_NONE :",
        "H14"),
    "a fenced replica is counted": (
        "src/node/cluster/controller/alter_partition.c", "if (!b || b->fenced ||", "if (!b ||", "C6",
        "src/node/replica/leader.c", "    int64_t epoch = atomic_load(&f->broker->epoch);\n    if (epoch < 0 ||",
        "    if (f) return true;\n    int64_t epoch = 0;\n    if ("),
    "a vote is given before it is on the disk": (
        "src/node/cluster/log/drive.c", "RAFT_DO_PERSIST: return k->settled ? kraft_save_state(k, &a->election) : 0;", "RAFT_DO_PERSIST: return 0;",
        "C5"),
    "who has a record has it for no time": (
        "src/node/coordinator/share/acquire.c", ".until = now_ms + l->lock_duration_ms}", ".until = now_ms}", "S2"),
    "a record that is accepted is given once more": (
        "src/node/coordinator/share/acknowledge.c", "[SHARE_ACCEPT] = RECORD_ACKNOWLEDGED", "[SHARE_ACCEPT] = RECORD_AVAILABLE", "S3"),
    "a record is archived although its dead letter has failed": (
        "src/node/server/share_fetch/share_letters.c", "    return round->write.problem;", "    return NULL;", "does not come to its end"),
    "a released record does not back off": (
        "src/node/coordinator/share/queue.c", "failed_ms + wait_ms + 1;", "failed_ms;", "S6"),
    "nobody misses files that were removed": (
        "src/node/storage/directory/write_marks.c", "!has_marked_bytes(l, before)", "0", "",
        "src/node/storage/checksums/checksums_load.c", "bool missed = is_missed(l, file, record, deleted);", "bool missed = false;"),
    "recovery cuts a log at its damage": (
        "src/node/storage/recovery/recover.c", "    if (!err) err = recovery_read_epochs(&c);",
        "    c.written = 0;\n    c.in_order = false;\n    if (!err) err = recovery_read_epochs(&c);", "C"),
    "an open connection keeps the rights that it had": (
        "src/node/server/network/security/access.c",
        "if (c->version != atomic_load_explicit(&a->version, memory_order_acquire)) {", "if (!c->version) {",
        "H15"),
    "a user that is deleted stays": (
        "src/node/cluster/image/principals.c", "    pmap_del(&r->image->scram, c->key, c->key_len);", "", "H16"),
    "all members of a classic group get the first one's partitions": (
        "src/node/coordinator/group/classic/session.c", "kbytes_own(q->assignments[i].assignment)", "kbytes_own(q->assignments[0].assignment)", "G1"),
}
# the same for a cluster with tiered storage
TIERING = {
    "retention keeps its log's lock for the disk": (
        "src/node/storage/change.c", "s[1].base <= l->start && log_release_state(l);", "false;", "Aborted"),
    "a segment is deleted before it is copied": (
        "src/node/server/tiering/clean.c", "int64_t copied_to = tier_copied_to(t, &view->log), to", "int64_t copied_to = view->log.end, to", "T1",
        "src/node/server/tiering/clean.c", "offset < to; offset = segment.valid_to", "0;"),
    "retention takes a segment too many": (
        "src/node/server/tiering/expire.c", "e->excess > 0 && e->excess >= bytes", "e->excess > 0", "T2"),
    "a store that fails is out of range": (
        "src/node/server/partitions/fetch/fetch_read.c", "return unknown ? KERR_KAFKA_STORAGE_ERROR :",
        "return unknown ? KERR_OFFSET_OUT_OF_RANGE :", "T3"),
    "the store is called with the log's lock": (
        "src/node/server/tiering/copy.c", "    int err = check_store(t, view, offset, problem);",
        "    log_lock(current.log);\n    int err = check_store(t, view, offset, problem);\n    log_unlock(current.log);", "T4",
        "src/base/io/sim/sim.c", "ASSERT(!holds_up_readers);", ""),  # this rule would end the run before T4
    "the objects of a deleted topic stay": (
        "src/node/server/tiering/sweep.c", "fate = topic ? TOPIC_STAYS : TOPIC_GONE;", "fate = TOPIC_STAYS;", "T5"),
}

# the same for two clusters with a link
LINKS = {
    "a mirror changes the epoch of a batch": (
        "src/node/replica/mirror.c", "    int err = log_append_follower(p->log, &args, &result);",
        "    if (batch_base_offset(args.bytes) % 64 == 63) put_i32(args.bytes + 12, p->leader_epoch);\n"
        "    int err = log_append_follower(p->log, &args, &result);",
        "L1"),
    "a promotion does not wait": (
        "src/node/server/links/ending.c", "|| !ending_drain(v, false))) return false;", ")) return false;", "L2"),
    "a commit is copied before its records": (
        "src/node/server/links/commits.c", "bool beyond = from->offset > report->committed_offset;", "bool beyond = false;", "L3|H11"),
    "a mirror does not stop when its source loses records": (
        "src/node/server/links/copy/copy.c", "        controller_request_stop(c->topic, reason, c->index, offset);",
        '        copy_retry(c, "lost");', "L4"),
    "a mirror follows its source into the loss": (
        "src/node/server/links/copy/copy.c", "    if (!rewinds(c))\n        controller_request_stop",
        "    if (!c)\n        controller_request_stop", "C",
        "src/node/server/links/copy/copy.c", "    ASSERT(rewinds(c));", "",
        "src/node/replica/mirror.c", "if (err || p->mirror == MIRROR_REWINDING) return err;", "if (p) return err;"),
    "a paused link is not resumed": (
        "src/node/server/links/resume.c", "if (!stopped) return verb_set_state(v, LINK_RUNNING);", "if (!stopped) return true;", "L5"),
    "a transaction stays open after a failover": (
        "src/node/storage/producers/eras.c", "while (producers_have_former_txn(&l->open->producers)) {", "while (0) {", "H10",
        "src/node/storage/append.c", "    if (producers_have_former_txn(&l->open->producers))", "    if (0)"),
    "a promotion aborts a committed transaction": (
        "src/node/server/links/transactions.c", "    if (producer->committing)\n", "    if (0)\n", "L2: the transaction"),
    "a mirror grows while it rewinds": (
        "src/node/server/links/copy/copy.c", "records.len > 0 && !rewinds(c)", "records.len > 0", "L7",
        "src/node/server/links/copy/copy.c", "bool is_held = rewinds(c) &&", "bool is_held = false &&"),
    "a compacted mirror is only cut back": (
        "src/node/replica/mirror.c", "if (offset > start && log_config(log)->cleanup_compact)", "if (0)", "L6",
        "src/node/replica/follow.c", "if (realigns && cut_may_lose_keys(f, to))", "if (0)"),
}

# the same for a cluster in which the files of one node are harmed
FILES = {
    "a replica that was away keeps what tombstones have deleted": (
        "src/node/replica/purges.c", "    if (gaps_end < 0) return GAPS_HARMLESS;", "    if (p) return GAPS_HARMLESS;", "F4"),
    "a transaction index is believed": (
        "src/node/storage/segment_aborts.c", "    return found.size != s->sums.aborts.size || found.crc != s->sums.aborts.crc;", "    return 0;", ""),
    "a follower goes on with a log that lacks files": (
        "src/node/replica/follow.c", "    if (follows && !err && must_ask_for_rebuild(f)) f->checks_start = true;", "", "F1"),
    "a deletion is acknowledged before it is saved": (
        "src/node/storage/change.c", "    err = l->config->flush_messages == 1 ? save_start_durably(l) : checksums_save(l);", "", "F2",
        "src/node/storage/change.c", "    move_start(l, new_start);\n    logdir_update_manifest_soon(l->dir);", "    move_start(l, new_start);"),
}

# the same for a cluster whose disks are restored
RESTORES = {
    "a reader does not look at tags": (
        "src/kafka/record/reader_position.c", " && !tags_contradict(found.tag, read->tag)", "", "P1"),
    "a leader does not look at a follower's tag": (
        "src/node/replica/role.c", "if (has_no_batch || tags_contradict(own.tag, fetched->tag))", "if (0 && has_no_batch)", "P3"),
    "a tag is a counter": (
        "src/node/storage/epochs.c", "uint64_t tag = clock_entropy();", "uint64_t tag = (uint64_t)e->n;", "P4"),
}
# For a node's storage alone: tests/crash, with a disk that drops out. 1,000 seeds of the cluster's simulator do not find
# this one; why is not known.
STORAGE = {
    "a disk that was mounted again is believed": (
        "src/base/io/sim/sim_disk.c", '"%d %d", d->boot, d->mount', '"%d", d->boot', "logdir_clean_epoch",
        "src/node/storage/directory/write_marks.c", "st.size < e->active_bytes", "0"),
}

# Faults that few seeds find. Each has a script of its name in scripts/, which must fail with it, and pass without.
SCRIPTED = {
    "a clock falls more than an hour behind": (
        "src/sim/trouble.c", "if (m->ahead_ms + ms < -BEHIND_MOST_MS) ms = -ms;", "", "INVALID_TIMESTAMP"),
    "a follower says that it has what is not on its disk": (
        "src/node/replica/follow.c", "    if (replica_has_flushed(p, end)) return false;", "    if (p) return false;", ""),
    "a moved log keeps the note of its old disk": (
        "src/node/server/partitions/flush_notes.c", "if (notes->topics.count) run_round_soon(notes);", "", "F5"),
    "a failed flush waits for the lock": (
        "src/node/storage/flush.c", "if ((err == OE_IO || err == OE_NOSPC) && !l->deleted) logdir_fail(dir, err);", "", "H"),
    "the judge wants a leader for a partition that has only just been created": (
        "src/sim/episodes.c", " && clock_mono_ms() - known->placed_ms >= NOTE_MS;", ";", "F5"),
    "the judge takes many missing segments for the same damage": (
        "src/sim/damage.c", "FINDINGS_MOST + m->harmed_segments", "FINDINGS_MOST", "D3"),
    "an epoch without a batch takes any tag": (
        "src/node/replica/role.c", "if (has_no_batch || tags_contradict(", "if (tags_contradict(", "P"),
    "tiering insists on its own clock": (
        "src/node/server/tiering/metadata.c", "step <= TIME_STEPS_BACK; step++", "step < 1; step++", "T5"),
    "dead letters insist on their own clock": (
        "src/node/server/partitions/dead_letters.c", "d->steps_back++ == TIME_STEPS_BACK", "d->steps_back++ == 0", "does not come to its end"),
    "the judge gives a long backlog no more time": (
        "src/sim/run.c", "if (progress_of(c) > progress) {", "if (progress < 0) {", "does not come to its end"),
    "a driver believes a former coordinator": (
        "src/node/server/links/groups.c", "r->is_outdated = r->groups->is_outdated;", "r->is_outdated = false;", "H10"),
    "a promotion keeps the leaders that it found at first": (
        "src/node/server/links/ending.c", "    ASSERT(v->is_draining);\n    return verb_reach_source(v);", "    return v;", "L2",
        "src/node/server/links/ending.c", "v->is_draining = true;", ""),
}

EVERY = PLANTED | CLUSTER | STORAGE | TIERING | LINKS | FILES | RESTORES | SCRIPTED
SCRIPTS = os.path.join(ROOT, "tests", "nodes", "scripts")


def commands(build):
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as f:
        return {os.path.normpath(os.path.join(c["directory"], c["file"])): c for c in json.load(f)
                if c["output"].startswith("libottla.a.p")}


def link_command(build, program):
    every = subprocess.run(["ninja", "-C", build, "-t", "commands", program], capture_output=True, text=True, check=True)
    return shlex.split(every.stdout.strip().splitlines()[-1])


def changes_of(name):
    """{path: [(original text, replacement)]}"""
    planted, changes = EVERY[name], {}
    for i in (0, *range(4, len(planted), 3)):
        changes.setdefault(planted[i], []).append(planted[i + 1:i + 3])
    return changes


def changed_text(name, path, changes):
    with open(os.path.join(ROOT, path), encoding="utf-8") as f:
        text = f.read()
    for old, new in changes:
        if text.count(old) != 1:
            sys.exit(f"{name}: {old!r} stands {text.count(old)} times in {path}")
        text = text.replace(old, new)
    return text


def compile_changed(build, name, source, path, changes):
    """Compiles a changed copy of a file; returns the object."""
    with open(source, "w", encoding="utf-8") as f:
        f.write(changed_text(name, path, changes))
    compile_it = shlex.split(commands(build)[os.path.join(ROOT, path)]["command"])
    compile_it[compile_it.index("-c") + 1] = source
    compile_it[compile_it.index("-o") + 1] = source + ".o"
    subprocess.run([*compile_it, "-Wno-error", "-g0"], cwd=build, check=True)
    return source + ".o"


def plant(build, name, number):
    """Links the program with the bug; returns its path."""
    folder = os.path.join(build, "planted")
    os.makedirs(folder, exist_ok=True)
    target = os.path.join(folder, f"ottla-{number}")
    link = link_command(build, "tests/crash/test_crash" if name in STORAGE else "ottla")
    at = link.index("-o")
    link[at + 1] = target
    for path, those in changes_of(name).items():
        link.insert(at + 2, compile_changed(build, name, os.path.join(folder, f"{number}-{len(link)}.c"), path, those))
    subprocess.run([*link, "-Wl,--strip-debug"], cwd=build, check=True)  # debug information is most of the work
    return target


def options_of(name):
    if name in PLANTED:
        return ["--nodes", "1"]
    if name in RESTORES:
        return ["--restores"]
    worlds = {"--tiering": TIERING, "--links": LINKS, "--files": FILES}
    return ["--nodes", "3", *(option for option, bugs in worlds.items() if name in bugs)]


def simulate(program, options, first_seed):
    """Yields (seed, line) for each broken promise. It runs one seed at a time, so that none runs after the one that finds the bug."""
    for seed in planted_seeds.in_order(first_seed, SEEDS):
        out = subprocess.run([program, "sim", "--seed", str(seed), "--seconds", str(SECONDS), *options, "--quiet"],
                             capture_output=True, text=True, check=False).stdout
        yield from ((seed, line) for line in out.splitlines() if "BROKEN" in line)


def unplug(program):
    """Yields (None, line), since the crash test chooses its own seeds."""
    printed = subprocess.run([program, "unplug"], capture_output=True, text=True, check=False).stderr
    yield from ((None, line) for line in printed.splitlines())


def play_script(program, name):
    """Yields (None, line) for each schedule that breaks a promise."""
    path = os.path.join(SCRIPTS, name.replace(" ", "-"))
    with open(path, encoding="utf-8") as file:
        schedules = Script.parse(file.read()).schedules
    for schedule in range(schedules):
        out = subprocess.run([program, "sim", "--script", path, "--seed", str(schedule), "--quiet"],
                             capture_output=True, text=True, check=False).stdout
        yield from ((None, line) for line in out.splitlines() if "BROKEN" in line)


def search(program, name, first_seed):
    """Returns the seed that finds the bug and the line that tells of it, or (None, None)."""
    if name in SCRIPTED:
        said = play_script(program, name)
    else:
        said = unplug(program) if name in STORAGE else simulate(program, options_of(name), first_seed)
    return next(((seed, line) for seed, line in said if re.search(EVERY[name][3], line)), (None, None))


def find(build, name):
    """Plants the bug and looks for it, with its recorded seed first. Returns the line that tells of it, or None."""
    program = plant(build, name, list(EVERY).index(name))
    try:
        seed, line = search(program, name, planted_seeds.recorded().get(name, 1))
    finally:
        os.unlink(program)

    if seed and os.environ.get("RECORD"):
        planted_seeds.record(name, seed, EVERY)
    return line
