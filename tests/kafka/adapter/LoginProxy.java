package ottla.suite;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.Callable;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;

/** Accepts connections that do not log in, and passes each to a SASL listener after a login. An unsigned token can name any user. */
final class LoginProxy {
    static final String JAAS_CONFIG =
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=\"node\";";

    private final ServerSocket listener;
    private final int nodePort;
    private final Callable<String> user;

    /** `user` is asked for each connection. */
    LoginProxy(int port, int nodePort, Callable<String> user) throws IOException {
        listener = new ServerSocket(port, 50, InetAddress.getLoopbackAddress());
        this.nodePort = nodePort;
        this.user = user;

        runUntilClosed(() -> {
            while (true) {
                Socket client = listener.accept();
                runUntilClosed(() -> serve(client));
            }
        });
    }

    /** Open connections end with the node. */
    void close() {
        try {
            listener.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private Object serve(Socket client) throws Exception {
        try (client; Socket node = new Socket(InetAddress.getLoopbackAddress(), nodePort)) {
            client.setTcpNoDelay(true);
            node.setTcpNoDelay(true);
            logIn(node, user.call());

            runUntilClosed(() -> {
                try (node) {
                    return client.getInputStream().transferTo(node.getOutputStream());
                }
            });
            return node.getInputStream().transferTo(client.getOutputStream());
        }
    }

    private static void logIn(Socket node, String name) throws IOException {
        long now = System.currentTimeMillis() / 1000;
        String claims = "{\"sub\":\"" + name + "\",\"iat\":" + (now - 60) + ",\"exp\":" + (now + 3600) + "}";
        String token = encode("{\"alg\":\"none\"}") + "." + encode(claims) + ".";
        byte[] message = ("n,,\u0001auth=Bearer " + token + "\u0001\u0001").getBytes(UTF_8);

        var handshake = new SaslHandshakeRequestData().setMechanism("OAUTHBEARER");
        for (ApiMessage request : List.of(handshake, new SaslAuthenticateRequestData().setAuthBytes(message)))
            Wire.ask(node, 1, request).errorCounts().keySet().forEach(Errors::maybeThrow);
    }

    private static String encode(String json) {
        return Base64.getUrlEncoder().withoutPadding().encodeToString(json.getBytes(UTF_8));
    }

    private static void runUntilClosed(Callable<?> work) {
        Thread thread = new Thread(() -> {
            try {
                work.call();
            } catch (IOException closed) {
                return;
            } catch (Exception e) {
                e.printStackTrace();
            }
        }, "login-proxy");
        thread.setDaemon(true);
        thread.start();
    }
}
