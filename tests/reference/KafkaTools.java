import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's tools in one process, several at a time: KafkaTools SOCKET, a path. Each connection to it is one call: a line
 * with the class, what the tool reads and its arguments, each in base64; the answer is a line with the exit status, standard
 * output and standard error, the latter two in base64. The process ends with its standard input.
 *
 * A call is a thread group, so that all of a tool's threads are known to be its own: what they print is the call's, and the
 * shutdown hooks that they add run at its end. What a thread prints after its request to exit is dropped, as it would not be
 * printed in a process of its own.
 */
public class KafkaTools {
    static final int HOOK_MS = 20_000;
    static final InputStream NOTHING = InputStream.nullInputStream();

    static class Exited extends Error {
    }

    static class Call extends ThreadGroup {
        final ByteArrayOutputStream out = new ByteArrayOutputStream(), err = new ByteArrayOutputStream();
        final List<Thread> hooks = new ArrayList<>();
        final String[] words;
        final InputStream in;
        Integer status;
        volatile Thread exited; // would not run on in a process of its own
        volatile boolean over;

        Call(String line) {
            super("call");
            words = line.split(" ", -1);
            for (int i = 0; i < words.length; i++)
                if (i != 1) words[i] = new String(Base64.getDecoder().decode(words[i]), StandardCharsets.UTF_8);
            in = new ByteArrayInputStream(Base64.getDecoder().decode(words[1]));
        }

        /** The call that the calling thread belongs to, or null. */
        static Call current() {
            ThreadGroup group = Thread.currentThread().getThreadGroup();
            while (group != null && !(group instanceof Call)) group = group.getParent();
            return (Call) group;
        }

        synchronized void ended(int code) {
            System.out.flush();
            System.err.flush();
            if (status == null) status = code;
        }

        boolean drops() {
            return over || Thread.currentThread() == exited;
        }

        synchronized void addHook(Thread hook) {
            hooks.add(hook);
        }

        void tool() {
            String[] args = List.of(words).subList(2, words.length).toArray(new String[0]);
            try {
                Class.forName(words[0], true, new Own()).getMethod("main", String[].class).invoke(null, (Object) args);
                ended(0);
            } catch (InvocationTargetException e) {
                if (!(e.getCause() instanceof Exited)) e.getCause().printStackTrace();
                ended(1);
            } catch (ReflectiveOperationException e) {
                e.printStackTrace();
                ended(1);
            }
        }

        /** The tool from its begin to its end, as the line of the answer. */
        String run() throws Exception {
            Thread main = new Thread(this, this::tool, "main");
            main.start();
            main.join();
            hooks.addAll(hooksOfTheProcess(this));
            for (Thread hook : hooks) hook.start();
            for (Thread hook : hooks) hook.join(HOOK_MS);
            over = true;
            Base64.Encoder encoder = Base64.getEncoder();
            return status + " " + encoder.encodeToString(out.toByteArray()) + " " + encoder.encodeToString(err.toByteArray()) + "\n";
        }
    }

    /** The console consumers count what they print in a static field: each call has classes of its own for them. */
    static class Own extends ClassLoader {
        static final String PACKAGE = "org.apache.kafka.tools.consumer.";

        @Override
        protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
            if (!name.startsWith(PACKAGE)) return super.loadClass(name, resolve);
            synchronized (getClassLoadingLock(name)) {
                Class<?> known = findLoadedClass(name);
                if (known != null) return known;
                try (InputStream in = getResourceAsStream(name.replace('.', '/') + ".class")) {
                    if (in == null) throw new ClassNotFoundException(name);
                    byte[] code = in.readAllBytes();
                    return defineClass(name, code, 0, code.length);
                } catch (java.io.IOException e) {
                    throw new ClassNotFoundException(name, e);
                }
            }
        }
    }

    /** Takes those hooks from the process that a call's threads have added. */
    static List<Thread> hooksOfTheProcess(Call call) throws ReflectiveOperationException {
        Class<?> owner = Class.forName("java.lang.ApplicationShutdownHooks");
        Field field = owner.getDeclaredField("hooks");
        field.setAccessible(true);
        List<Thread> found = new ArrayList<>();
        synchronized (owner) {
            for (Object hook : ((Map<?, ?>) field.get(null)).keySet())
                if (((Thread) hook).getThreadGroup() == call) found.add((Thread) hook);
        }
        for (Thread hook : found) Runtime.getRuntime().removeShutdownHook(hook);
        return found;
    }

    /** Standard output and error: to the call whose thread prints. */
    static class Printed extends OutputStream {
        final OutputStream otherwise;
        final boolean isError;

        Printed(OutputStream otherwise, boolean isError) {
            this.otherwise = otherwise;
            this.isError = isError;
        }

        @Override
        public void write(byte[] bytes, int from, int length) {
            Call call = Call.current();
            if (call == null) {
                ((PrintStream) otherwise).write(bytes, from, length);
            } else if (!call.drops()) {
                (isError ? call.err : call.out).write(bytes, from, length);
            }
        }

        @Override
        public void write(int b) {
            write(new byte[] {(byte) b}, 0, 1);
        }
    }

    static class Read extends InputStream {
        static InputStream of() {
            Call call = Call.current();
            return call == null ? NOTHING : call.in;
        }

        @Override
        public int read() throws java.io.IOException {
            return of().read();
        }

        @Override
        public int read(byte[] to, int from, int length) throws java.io.IOException {
            return of().read(to, from, length);
        }

        @Override
        public int available() throws java.io.IOException {
            return of().available();
        }
    }

    static void exit(int code, String message) {
        Call call = Call.current();
        call.ended(code);
        call.exited = Thread.currentThread();
        throw new Exited();
    }

    static void addHook(String name, Runnable hook) {
        Call call = Call.current();
        call.addHook(new Thread(call, hook, String.valueOf(name)));
    }

    static void serve(SocketChannel channel) {
        try (channel) {
            BufferedReader in = new BufferedReader(new InputStreamReader(Channels.newInputStream(channel)));
            String line = in.readLine();
            if (line != null) Channels.newOutputStream(channel).write(new Call(line).run().getBytes());
        } catch (Exception e) {
            e.printStackTrace();
        }
    }

    static void untilItsEnd(InputStream life) {
        try {
            while (life.read() >= 0) {
                // nothing is said here
            }
        } catch (java.io.IOException e) {
            // an end as well
        }
        Runtime.getRuntime().halt(0);
    }

    public static void main(String[] args) throws Exception {
        Exit.setExitProcedure(KafkaTools::exit);
        Exit.setHaltProcedure(KafkaTools::exit);
        Exit.setShutdownHookAdder(KafkaTools::addHook);
        System.setOut(new PrintStream(new Printed(System.out, false), true));
        System.setErr(new PrintStream(new Printed(System.err, true), true));
        InputStream life = System.in;
        new Thread(() -> untilItsEnd(life)).start();
        System.setIn(new Read());
        ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        server.bind(UnixDomainSocketAddress.of(args[0]));
        while (true) {
            SocketChannel channel = server.accept();
            new Thread(() -> serve(channel)).start();
        }
    }
}
