package ottla.suite;

/** A test has asked for a Java object of a broker that a process cannot give. It is an Error, so that tests do not catch it and retry. */
public final class Internals extends Error {
    Internals(String what) {
        super(what);
        CurrentCase.remark("internals: " + what);
    }
}
