package ottla.suite;

import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.apache.kafka.common.errors.CorruptRecordException;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.raft.FileQuorumStateStore;
import org.apache.kafka.raft.LeaderAndEpoch;

/** What a node knows of its cluster: its copy of the metadata log, replayed by Kafka's own classes. Any thread may call it. */
final class MetadataLog {
    /** A node writes records before it applies them, and a test takes them as applied as soon as it sees them here. */
    private static final int APPLY_MS = 120;

    private final File folder;
    private MetadataImage image = MetadataImage.EMPTY;
    private long nextOffset;

    MetadataLog(Path logDirectory) {
        folder = logDirectory.resolve("__cluster_metadata-0").toFile();
    }

    synchronized long endOffset() throws IOException, InterruptedException {
        image();
        return nextOffset;
    }

    /** The leader of the quorum, as the node has saved it. */
    LeaderAndEpoch leaderAndEpoch() {
        return new FileQuorumStateStore(new File(folder, "quorum-state")).readElectionState()
            .map(state -> new LeaderAndEpoch(state.optionalLeaderId(), state.epoch()))
            .orElse(LeaderAndEpoch.UNKNOWN);
    }

    synchronized MetadataImage image() throws IOException, InterruptedException {
        MetadataDelta delta = new MetadataDelta.Builder().setImage(image).build();
        boolean changed = false;
        for (File segment : segmentsOf(folder)) {
            for (RecordBatch batch : wholeBatchesOf(segment, nextOffset)) {
                if (batch.baseOffset() > nextOffset) throw new Internals("a metadata snapshot");
                if (!batch.isControlBatch()) changed |= replay(batch, delta);
                nextOffset = batch.nextOffset();
            }
        }

        if (changed) {
            image = delta.apply(new MetadataProvenance(nextOffset - 1, 0, 0, true));
            Thread.sleep(APPLY_MS);
        }
        return image;
    }

    /** Returns whether the batch has changed anything. */
    private static boolean replay(RecordBatch batch, MetadataDelta delta) {
        boolean changed = false;
        for (var record : batch) {
            var message = MetadataRecordSerde.INSTANCE.read(new ByteBufferAccessor(record.value()), record.valueSize()).message();
            if (message.getClass().getSimpleName().matches("(NoOp|.*Transaction)Record")) continue;
            delta.replay(message);
            changed = true;
        }
        return changed;
    }

    /** The segments of any partition, oldest first. */
    static List<File> segmentsOf(File partition) {
        File[] segments = partition.listFiles((parent, name) -> name.endsWith(".log"));
        return segments == null ? List.of() : Arrays.stream(segments).sorted().toList();
    }

    /** The batches of a segment that end at or after `offset`. The node may be writing or deleting the file. */
    static List<RecordBatch> wholeBatchesOf(File segment, long offset) throws IOException {
        List<RecordBatch> batches = new ArrayList<>();
        try {
            for (RecordBatch batch : MemoryRecords.readableRecords(ByteBuffer.wrap(Files.readAllBytes(segment.toPath()))).batches()) {
                if (batch.lastOffset() < offset) continue;
                if (!batch.isValid()) break;
                batches.add(batch);
            }
        } catch (NoSuchFileException | CorruptRecordException unfinished) {
            return batches;
        }
        return batches;
    }
}
