// Runs a script of Flink SQL in a cluster of its own, until it is killed. The script may call fail_once().
//
// Application SCRIPT

import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.TableEnvironment;
import org.apache.flink.table.functions.ScalarFunction;

public class Application {
    static final Pattern SET = Pattern.compile("SET '(.*)' = '(.*)'"); // a statement of Flink's shell, not of its planner
    static final AtomicBoolean FAILED = new AtomicBoolean();

    /** Returns the value. The job fails once, at a task's second row that is due: the first is then written, and not committed. */
    public static class FailOnce extends ScalarFunction {
        private int dueRows;

        public Long eval(Long value, Boolean isDue) throws InterruptedException {
            if (isDue && ++dueRows == 2 && FAILED.compareAndSet(false, true)) {
                Thread.sleep(2000); // the producer sends meanwhile, and no checkpoint passes this task
                throw new IllegalStateException("the failure in the middle");
            }
            return value;
        }
    }

    public static void main(String[] args) throws Exception {
        Configuration settings = new Configuration();
        settings.setString("parallelism.default", "2");
        settings.setString("rest.bind-address", "127.0.0.1");
        settings.setString("jobmanager.bind-host", "127.0.0.1");
        settings.setString("taskmanager.bind-host", "127.0.0.1");
        settings.setString("restart-strategy.type", "fixed-delay");
        settings.setString("restart-strategy.fixed-delay.attempts", "3");
        settings.setString("restart-strategy.fixed-delay.delay", "100ms");
        settings.setString("taskmanager.memory.managed.size", "16m");
        settings.setString("taskmanager.memory.network.min", "16m");
        settings.setString("taskmanager.memory.network.max", "16m");
        TableEnvironment flink = TableEnvironment.create(settings);
        flink.createTemporarySystemFunction("fail_once", FailOnce.class);

        for (String statement : args[0].replaceAll("(?m)^--.*", "").strip().split(";\\s*")) {
            Matcher set = SET.matcher(statement);
            if (set.matches()) {
                flink.getConfig().set(set.group(1), set.group(2));
            } else {
                flink.executeSql(statement).await();
            }
        }
    }
}
