/* Real processes in a container that is only a folder of files, whose use of memory each case sets. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/io/process/child.h"
#include "base/io/process/early_oom.h"

enum { MIB = 1 << 20, LIMIT_MIB = 512, RESERVE_MIB = LIMIT_MIB / 8, PROCESSES_MAX = 8 };

static struct cgroup_limits limits;
static struct early_oom watch;

/* Each answers through a pipe for as long as it lives. */
static struct { int pid, ask, answer; } processes[PROCESSES_MAX];
static int count;

static FILE *open_file(const char *name, const char *mode) {
    char path[CGROUP_PATH + 32];
    snprintf(path, sizeof path, "%s/%s", limits.memory_group.path, name);
    FILE *file = fopen(path, mode);
    assert_non_null(file);
    return file;
}

static void write_number(const char *name, const char *mode, const char *before, long long number) {
    FILE *file = open_file(name, mode);
    fprintf(file, "%s%lld\n", before, number);
    fclose(file);
}

static int make_container(void **state) {
    limits = (struct cgroup_limits){.memory = (int64_t)LIMIT_MIB * MIB};
    strcpy(limits.memory_group.path, "/tmp/ottla-test-early-oom-XXXXXX");
    assert_non_null(mkdtemp(limits.memory_group.path));
    limits.memory_group.top = strlen(limits.memory_group.path);
    watch = (struct early_oom){.root = "", .limits = &limits};
    count = 0;

    write_number("memory.max", "w", "", limits.memory);
    write_number("cgroup.procs", "w", "", getpid());
    write_number("cgroup.procs", "a", "", 0);
    signal(SIGPIPE, SIG_IGN);
    return 0;
}

static int remove_container(void **state) {
    for (int i = 0; i < count; i++) {
        close(processes[i].ask);
        close(processes[i].answer);
    }
    while (wait(NULL) > 0) continue;

    char command[CGROUP_PATH + 8];
    snprintf(command, sizeof command, "rm -r %s", limits.memory_group.path);
    return system(command);
}

/* The kernel fills it. For a memset, ThreadSanitizer would take four times as much again. */
static void fill_memory(int mebibytes) {
    int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE;
    if (mmap(NULL, (size_t)mebibytes * MIB, PROT_READ | PROT_WRITE, flags, -1, 0) == MAP_FAILED) _exit(1);
}

static _Noreturn void answer_until_the_end(int ask, int answer) {
    char byte;
    int pid = getpid();
    while (write(answer, &pid, sizeof pid) > 0 && read(ask, &byte, 1) > 0) continue;
    _exit(0);
}

/* Between this process and the new one are so many others, which only wait. The first has the name. */
static int start_descendant(const char *name, int between, int mebibytes) {
    int ask[2], answer[2], number = count++;
    assert_false(pipe(ask) || pipe(answer));
    int child = fork();
    if (!child) {
        close(ask[1]);
        for (int i = 0; i < number; i++) close(processes[i].ask);
        prctl(PR_SET_NAME, name);

        for (; between; between--) {
            if (fork()) _exit(close(answer[1]) || wait(NULL) < 0);
            prctl(PR_SET_NAME, "helper");
        }
        fill_memory(mebibytes);
        answer_until_the_end(ask[0], answer[1]);
    }

    close(ask[0]);
    close(answer[1]);
    processes[number].ask = ask[1];
    processes[number].answer = answer[0];
    assert_int_equal(read(answer[0], &processes[number].pid, sizeof(int)), sizeof(int));
    write_number("cgroup.procs", "a", "", processes[number].pid);
    if (between) write_number("cgroup.procs", "a", "", child);
    return number;
}

static int start_child(const char *name, int mebibytes) { return start_descendant(name, 0, mebibytes); }

/* A process that has been sent SIGKILL runs no more of its code. */
static bool lives(int number) {
    int pid;
    if (write(processes[number].ask, "", 1) > 0 && read(processes[number].answer, &pid, sizeof pid) > 0)
        return true;

    assert_int_equal(child_memory(processes[number].pid), 0);
    return false;
}

static int check_with(int free_mebibytes, int64_t now_ms) {
    write_number("memory.stat", "w", "anon ", limits.memory - (int64_t)free_mebibytes * MIB);
    return early_oom_check(&watch, now_ms);
}

static void nothing_is_killed_while_the_reserve_is_free(void **state) {
    int large = start_child("sql", 100);
    assert_true(check_with(LIMIT_MIB, 1) > check_with(RESERVE_MIB, 2));
    assert_true(lives(large));

    check_with(RESERVE_MIB - 1, 3);
    assert_false(lives(large));
}

static void the_largest_family_loses_its_largest_process(void **state) {
    int alone = start_child("sql", 80), first = start_child("a) b (", 40), second = start_child("a) b (", 60);
    check_with(30, 1);
    assert_true(lives(alone) && lives(first));
    assert_false(lives(second));
}

static void a_grandchild_belongs_to_its_parents_family(void **state) {
    int alone = start_child("sql", 80), child = start_child("connector", 40);
    int grandchild = start_descendant("connector", 1, 60), stranger = start_descendant("other", 2, 150);
    check_with(30, 1);
    assert_true(lives(alone) && lives(child) && lives(stranger));
    assert_false(lives(grandchild));
}

/* The container is large, so that what a sanitizer adds to each process does not matter. */
static void small_processes_are_left_alone_for_longer(void **state) {
    enum { LARGE_MIB = 4096, QUARTER_MIB = LARGE_MIB / 8 / 4 };
    limits.memory = (int64_t)LARGE_MIB * MIB;
    write_number("memory.max", "w", "", limits.memory);

    int small = start_child("connector", 35), larger = start_child("connector", 60);
    start_child("connector", 35);
    check_with(QUARTER_MIB, 1);
    assert_true(lives(small) && lives(larger));

    check_with(QUARTER_MIB - 1, 2);
    assert_true(lives(small));
    assert_false(lives(larger));
}

static void a_kill_has_time_to_take_effect(void **state) {
    int first = start_child("sql", 90), second = start_child("sql", 70), third = start_child("sql", 50);
    check_with(40, 1);
    assert_false(lives(first));
    check_with(20, 2);
    assert_true(lives(second));

    check_with(19, 3);
    assert_false(lives(second));
    check_with(19, 1002);
    assert_true(lives(third));

    check_with(19, 1003);
    assert_false(lives(third));
}

static bool kills_itself(bool is_restarted, int own_mebibytes, int free_mebibytes) {
    int status, pid = fork();
    if (!pid) {
        fill_memory(own_mebibytes);
        watch.is_restarted = is_restarted;
        check_with(free_mebibytes, 1);
        _exit(0);
    }

    assert_int_equal(waitpid(pid, &status, 0), pid);
    return WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL;
}

static void only_a_process_that_is_restarted_kills_itself(void **state) {
    assert_false(kills_itself(true, RESERVE_MIB, RESERVE_MIB / 4));
    assert_true(kills_itself(true, RESERVE_MIB, RESERVE_MIB / 4 - 1));
    assert_false(kills_itself(true, 10, 1));
    assert_false(kills_itself(false, RESERVE_MIB, 0));
}

#define IN_CONTAINER(test) cmocka_unit_test_setup_teardown(test, make_container, remove_container)

int main(void) {
    const struct CMUnitTest tests[] = {
        IN_CONTAINER(nothing_is_killed_while_the_reserve_is_free),
        IN_CONTAINER(the_largest_family_loses_its_largest_process),
        IN_CONTAINER(a_grandchild_belongs_to_its_parents_family),
        IN_CONTAINER(small_processes_are_left_alone_for_longer),
        IN_CONTAINER(a_kill_has_time_to_take_effect),
        IN_CONTAINER(only_a_process_that_is_restarted_kills_itself),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
