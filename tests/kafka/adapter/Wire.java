package ottla.suite;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;

/** The adapter's own requests. A client of Kafka would bring threads and metrics, which tests count. */
final class Wire {
    /** Sends one request to a PLAINTEXT listener, and returns the body of the answer. */
    static ApiMessage ask(int port, int version, ApiMessage request) throws IOException {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            return ask(socket, version, request).data();
        }
    }

    static AbstractResponse ask(Socket socket, int version, ApiMessage request) throws IOException {
        RequestHeader header = new RequestHeader(ApiKeys.forId(request.apiKey()), (short) version, "adapter", 1);
        ByteBuffer bytes = RequestUtils.serialize(header.data(), header.headerVersion(), request, (short) version);
        socket.getOutputStream().write(ByteBuffer.allocate(4 + bytes.remaining()).putInt(bytes.remaining()).put(bytes).array());

        DataInputStream in = new DataInputStream(socket.getInputStream());
        return AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
    }
}
