package ottla.suite;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import net.bytebuddy.implementation.bind.annotation.Argument;
import net.bytebuddy.implementation.bind.annotation.RuntimeType;
import net.bytebuddy.implementation.bind.annotation.SuperCall;

/** Making RSA keys would take most of the time in the tests of TLS. So the Nth key of a case is also the Nth key of the next one. */
public final class KeyPairs {
    private static final Map<String, Object> made = new HashMap<>();
    private static String lastCase = "";
    private static int takenByCase;

    @RuntimeType
    public static synchronized Object intercept(@Argument(0) String algorithm, @SuperCall Callable<?> generate) throws Exception {
        if (!CurrentCase.name().equals(lastCase)) takenByCase = 0;
        lastCase = CurrentCase.name();

        String slot = algorithm + takenByCase++;
        if (!made.containsKey(slot)) made.put(slot, generate.call());
        return made.get(slot);
    }
}
