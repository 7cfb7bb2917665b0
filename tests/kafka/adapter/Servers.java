package ottla.suite;

import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.Callable;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.SharedServer;
import net.bytebuddy.implementation.bind.annotation.AllArguments;
import net.bytebuddy.implementation.bind.annotation.Origin;
import net.bytebuddy.implementation.bind.annotation.RuntimeType;
import net.bytebuddy.implementation.bind.annotation.SuperCall;
import net.bytebuddy.implementation.bind.annotation.This;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;

/** Kafka's tests make their brokers and controllers as objects in their own JVM. Every call to such an object arrives here. */
public final class Servers {
    /** The broker and the controller of one node have one SharedServer. */
    private static final Map<SharedServer, Node> nodes = Collections.synchronizedMap(new WeakHashMap<>());

    @RuntimeType
    public static Object intercept(@This Object server, @Origin Method method, @AllArguments Object[] args, @SuperCall Callable<?> original)
            throws Exception {
        SharedServer shared = server instanceof SharedServer itself ? itself : (SharedServer) readField(server, "sharedServer");
        if (shared.brokerConfig().originals().containsKey(Node.REAL_KAFKA)) return original.call();

        Node node = nodes.computeIfAbsent(shared, Node::new);
        Object answer = server == shared ? Fakes.UNKNOWN : answerAboutLife(node, server, method.getName(), args);
        if (answer == Fakes.UNKNOWN && node.hasStarted()) answer = new Fakes(node).partOfServer(method.getName(), method.getReturnType());
        if (answer != Fakes.UNKNOWN) return answer;

        // The object itself has never started, so it has only what its constructor has made.
        answer = original.call();
        if (answer == null && node.hasStarted() && method.getReturnType() != void.class) throw new Internals(method.getName());
        return answer;
    }

    private static Object answerAboutLife(Node node, Object server, String method, Object[] args) throws Exception {
        String role = server instanceof BrokerServer ? Node.BROKER : Node.CONTROLLER;
        switch (method) {
            case "startup":
                if (server instanceof ControllerServer controller) {
                    node.startController((BootstrapMetadata) readField(server, "bootstrapMetadata"));
                    controller.socketServerFirstBoundPortFuture().complete(node.controllerPort());
                } else {
                    node.startBroker();
                }
                return null;
            case "shutdown":
                node.stop(role);
                return null;
            case "awaitShutdown":
                return null;
            case "isShutdown":
                return !node.hasRole(role);
            case "brokerState":
                return node.brokerState();
            case "boundPort":
                return node.port(((ListenerName) args[0]).value());
            default:
                return Fakes.UNKNOWN;
        }
    }

    static Object readField(Object owner, String name) throws ReflectiveOperationException {
        Field field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(owner);
    }
}
