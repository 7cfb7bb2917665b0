# Repeats the failed tests in the output of tests/run, in about 40 lines, because CI keeps only the end of a run.
# A report has the failing line and its message first, and the logs last, so both of its ends are shown.
BEGIN { LINES = 40; REPORTS = 8; WIDTH = 300 }

/^FAIL  / { heading[++failed] = $0; names = names " " $2; in_report = 1; next }
in_report && /^      / { if (NF) report[failed, ++size[failed]] = substr($0, 1, WIDTH); next }
{ in_report = 0 }
/^for tests\/open-failures: / && ++replays <= REPORTS { replay[replays] = substr($0, 1, WIDTH) }

END {
    if (!failed) exit
    shown = failed < REPORTS ? failed : REPORTS
    room = int(LINES / shown) - 2
    last = int(room / 2)
    first = room - last

    print "=== failures"
    for (test = 1; test <= shown; test++) {
        print heading[test]
        for (i = 1; i <= size[test]; i++) {
            if (i <= first || i > size[test] - last) print report[test, i]
            else if (i == first + 1) print "      ..."
        }
    }
    for (i = 1; i in replay; i++) print replay[i]
    print "failed:" substr(names, 1, 10 * WIDTH)
}
