// Plays the stories of traces/ on the reference's own controller (QuorumController) and writes behind each step the records that it
// left and the errors that it answered with. traces/regenerate runs it; test_traces.c plays them on ours and says what a story is.
//
// The quorum is a stand-in that commits at once, in memory. A story is played at each metadata.version that it names; where they do
// not all leave the same, the lines stand below the versions ("7-12:"). Ids are written by name: topics, directories, processes.

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.AlterPartitionReassignmentsRequestData;
import org.apache.kafka.common.message.AlterPartitionRequestData;
import org.apache.kafka.common.message.AssignReplicasToDirsRequestData;
import org.apache.kafka.common.message.BrokerHeartbeatRequestData;
import org.apache.kafka.common.message.BrokerRegistrationRequestData;
import org.apache.kafka.common.message.CreatePartitionsRequestData.CreatePartitionsAssignment;
import org.apache.kafka.common.message.CreatePartitionsRequestData.CreatePartitionsTopic;
import org.apache.kafka.common.message.CreateTopicsRequestData;
import org.apache.kafka.common.message.ElectLeadersRequestData;
import org.apache.kafka.common.message.RequestHeaderData;
import org.apache.kafka.common.message.UpdateFeaturesRequestData;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.controller.ControllerRequestContext;
import org.apache.kafka.controller.QuorumController;
import org.apache.kafka.controller.QuorumFeatures;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.image.writer.ImageWriterOptions;
import org.apache.kafka.image.writer.RecordListWriter;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import org.apache.kafka.raft.Batch;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.raft.RaftClient;
import org.apache.kafka.raft.internals.MemoryBatchReader;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.server.common.OffsetAndEpoch;
import org.apache.kafka.server.fault.FaultHandler;
import org.apache.kafka.snapshot.SnapshotWriter;

public class ControllerTraces {
    static final String ELR = "eligible.leader.replicas.version";
    static final int EPOCH = 1;

    // A quorum of one, in memory: what is appended is committed.
    static class Quorum implements RaftClient<ApiMessageAndVersion> {
        final List<ApiMessageAndVersion> log = new ArrayList<>();
        final List<Batch<ApiMessageAndVersion>> prepared = new ArrayList<>();
        Listener<ApiMessageAndVersion> listener;

        public synchronized void register(Listener<ApiMessageAndVersion> l) {
            listener = l;
        }

        public void unregister(Listener<ApiMessageAndVersion> l) { }

        public synchronized OptionalLong highWatermark() {
            return OptionalLong.of(log.size());
        }

        public LeaderAndEpoch leaderAndEpoch() {
            return new LeaderAndEpoch(OptionalInt.of(0), EPOCH);
        }

        public OptionalInt nodeId() {
            return OptionalInt.of(0);
        }

        public Optional<Node> voterNode(int id, ListenerName name) {
            return Optional.empty();
        }

        public synchronized long prepareAppend(int epoch, List<ApiMessageAndVersion> records) {
            prepared.add(Batch.data(log.size(), epoch, 0, 1, List.copyOf(records)));
            log.addAll(records);
            return log.size() - 1;
        }

        public synchronized void schedulePreparedAppend() {
            long first = prepared.get(0).baseOffset();
            listener.handleCommit(MemoryBatchReader.of(List.copyOf(prepared), reader -> { }));
            prepared.clear();
            if (first < 0) throw new IllegalStateException();
        }

        public CompletableFuture<Void> shutdown(int timeoutMs) {
            return CompletableFuture.completedFuture(null);
        }

        public void resign(int epoch) {
            throw new IllegalStateException("resigned");
        }

        public Optional<SnapshotWriter<ApiMessageAndVersion>> createSnapshot(OffsetAndEpoch id, long time) {
            return Optional.empty();
        }

        public Optional<OffsetAndEpoch> latestSnapshotId() {
            return Optional.empty();
        }

        public synchronized long logEndOffset() {
            return log.size();
        }

        public KRaftVersion kraftVersion() {
            return KRaftVersion.KRAFT_VERSION_0;
        }

        public void upgradeKRaftVersion(int epoch, KRaftVersion version, boolean validateOnly) { }

        public void close() { }
    }

    final Quorum quorum = new Quorum();
    final QuorumController controller;
    final Map<String, String> names = new LinkedHashMap<>(); // of ids
    final Map<Integer, Integer> processes = new HashMap<>(); // of a broker, so far
    MetadataImage image = MetadataImage.EMPTY;
    int shown = 0; // records

    static RuntimeException fault(String message, Throwable e) {
        return new IllegalStateException(message, e);
    }

    ControllerTraces(short level, boolean elr) throws Exception {
        MetadataVersion version = MetadataVersion.fromFeatureLevel(level);
        FaultHandler handler = ControllerTraces::fault;
        for (int broker = 1; broker < 10; broker++)
            for (int n = 1; n <= 2; n++) names.put(directory(broker, n).toString(), "directory " + broker + "." + n);
        names.put("\"metadata.version\",\"featureLevel\":" + level + "}", "\"metadata.version\",\"featureLevel\":\"this\"}");
        names.put(new Uuid(0, 0).toString(), "migrating");
        names.put(new Uuid(0, 1).toString(), "unassigned");
        controller = new QuorumController.Builder(0, "cluster")
            .setRaftClient(quorum)
            .setQuorumFeatures(new QuorumFeatures(0, QuorumFeatures.defaultSupportedFeatureMap(false), List.of(0)))
            .setBootstrapMetadata(BootstrapMetadata.fromVersions(version, elr ? Map.of(ELR, (short) 1) : Map.of(), "a trace"))
            .setConfigSchema(kafka.server.KafkaRaftServer.configSchema())
            .setSessionTimeoutNs(1) // a broker that comes back need not wait for its last process's session to end
            .setFenceStaleBrokerIntervalNs(Long.MAX_VALUE / 4)
            .setNonFatalFaultHandler(handler)
            .setFatalFaultHandler(handler)
            .build();
        quorum.listener.handleLeaderChange(quorum.leaderAndEpoch());
        while (quorum.logEndOffset() == 0) Thread.sleep(1); // until it leads
    }

    // ---- the steps ----

    static Uuid directory(int broker, int n) {
        return new Uuid(1, broker * 10L + n);
    }

    static ControllerRequestContext context(int version) {
        return new ControllerRequestContext(
            new RequestHeaderData().setRequestApiVersion((short) version), KafkaPrincipal.ANONYMOUS, OptionalLong.empty());
    }

    static List<Integer> numbers(String text) {
        return text.equals("none") ? List.of() : Arrays.stream(text.split(",")).map(Integer::valueOf).toList();
    }

    static String topicOf(String partition) {
        return partition.substring(0, partition.indexOf('-'));
    }

    static int indexOf(String partition) {
        return Integer.parseInt(partition.substring(partition.indexOf('-') + 1));
    }

    Uuid topicId(String partition) {
        return image.topics().getTopic(topicOf(partition)).id();
    }

    long epochOf(int broker) {
        return image.cluster().broker(broker) == null ? -1 : image.cluster().broker(broker).epoch();
    }

    short register(int id, boolean crashed) throws Exception {
        int process = processes.merge(id, 1, Integer::sum);
        Uuid incarnation = new Uuid(2, id * 10L + process);
        names.put(incarnation.toString(), "process " + id + "." + process);
        var features = new BrokerRegistrationRequestData.FeatureCollection();
        features.add(new BrokerRegistrationRequestData.Feature().setName(ELR)
            .setMinSupportedVersion((short) 0).setMaxSupportedVersion((short) 1));
        features.add(new BrokerRegistrationRequestData.Feature().setName(MetadataVersion.FEATURE_NAME)
            .setMinSupportedVersion((short) 7).setMaxSupportedVersion(MetadataVersion.LATEST_PRODUCTION.featureLevel()));
        var listeners = new BrokerRegistrationRequestData.ListenerCollection();
        listeners.add(new BrokerRegistrationRequestData.Listener().setName("PLAINTEXT").setHost("host").setPort(9090 + id));
        long epoch = controller.registerBroker(context(4), new BrokerRegistrationRequestData()
            .setBrokerId(id).setClusterId("cluster").setIncarnationId(incarnation).setListeners(listeners).setFeatures(features)
            .setRack("rack").setLogDirs(List.of(directory(id, 1), directory(id, 2)))
            .setPreviousBrokerEpoch(crashed ? -1 : epochOf(id))).get().epoch();
        for (String next : List.of(",", "}"))
            names.put("\"brokerEpoch\":" + epoch + next, "\"brokerEpoch\":\"process " + id + "." + process + "\"" + next);
        return 0;
    }

    short beat(int id, List<String> wanted) throws Exception {
        var request = new BrokerHeartbeatRequestData().setBrokerId(id).setBrokerEpoch(epochOf(id))
            .setCurrentMetadataOffset(quorum.logEndOffset() - 1)
            .setWantFence(wanted.contains("fence")).setWantShutDown(wanted.contains("stop"));
        for (int n = 1; n <= 2; n++) {
            if (wanted.contains("lost" + n)) request.offlineLogDirs().add(directory(id, n));
            if (wanted.contains("cordons" + n)) request.setCordonedLogDirs(List.of(directory(id, n)));
        }
        controller.processBrokerHeartbeat(context(2), request).get();
        return 0;
    }

    short topic(String name, List<String> partitions) throws Exception {
        var topic = new CreateTopicsRequestData.CreatableTopic().setName(name).setNumPartitions(-1).setReplicationFactor((short) -1);
        for (String replicas : partitions)
            topic.assignments().add(new CreateTopicsRequestData.CreatableReplicaAssignment()
                .setPartitionIndex(topic.assignments().size()).setBrokerIds(numbers(replicas)));
        var request = new CreateTopicsRequestData();
        request.topics().add(topic);
        var result = controller.createTopics(context(7), request, Set.of(), true).get().topics().find(name);
        if (result.errorCode() == 0) names.put(result.topicId().toString(), name);
        return result.errorCode();
    }

    short partitions(String name, List<String> partitions) throws Exception {
        int all = image.topics().getTopic(name).partitions().size() + partitions.size();
        var request = new CreatePartitionsTopic().setName(name).setCount(all).setAssignments(new ArrayList<>());
        for (String replicas : partitions)
            request.assignments().add(new CreatePartitionsAssignment().setBrokerIds(numbers(replicas)));
        return controller.createPartitions(context(3), List.of(request), false).get().get(0).errorCode();
    }

    short config(String name, String[] keyAndValue) throws Exception {
        var resource = name.equals("cluster")
            ? new ConfigResource(ConfigResource.Type.BROKER, "") : new ConfigResource(ConfigResource.Type.TOPIC, name);
        var change = Map.of(keyAndValue[0], Map.entry(OpType.SET, keyAndValue[1]));
        return controller.incrementalAlterConfigs(context(1), Map.of(resource, change), false, true).get().get(resource).error().code();
    }

    // Its leader asks for this in-sync set.
    short isr(String partition, String brokers, boolean recovering) throws Exception {
        PartitionRegistration p = image.topics().getPartition(topicId(partition), indexOf(partition));
        var ask = new AlterPartitionRequestData.PartitionData().setPartitionIndex(indexOf(partition))
            .setLeaderEpoch(p.leaderEpoch).setPartitionEpoch(p.partitionEpoch).setLeaderRecoveryState((byte) (recovering ? 1 : 0));
        for (int id : numbers(brokers))
            ask.newIsrWithEpochs().add(new AlterPartitionRequestData.BrokerState().setBrokerId(id).setBrokerEpoch(epochOf(id)));
        var request = new AlterPartitionRequestData().setBrokerId(p.leader).setBrokerEpoch(epochOf(p.leader));
        request.topics().add(new AlterPartitionRequestData.TopicData().setTopicId(topicId(partition)).setPartitions(List.of(ask)));
        return controller.alterPartition(context(3), request).get().topics().get(0).partitions().get(0).errorCode();
    }

    short reassign(String partition, List<Integer> replicas, boolean sameFactor) throws Exception {
        var one = new AlterPartitionReassignmentsRequestData.ReassignablePartition()
            .setPartitionIndex(indexOf(partition)).setReplicas(replicas);
        var request = new AlterPartitionReassignmentsRequestData().setAllowReplicationFactorChange(!sameFactor);
        request.topics().add(new AlterPartitionReassignmentsRequestData.ReassignableTopic()
            .setName(topicOf(partition)).setPartitions(List.of(one)));
        return controller.alterPartitionReassignments(context(1), request).get().responses().get(0).partitions().get(0).errorCode();
    }

    short elect(String type, String partition) throws Exception {
        var request = new ElectLeadersRequestData().setElectionType((byte) (type.equals("unclean") ? 1 : 0));
        request.topicPartitions().add(new ElectLeadersRequestData.TopicPartitions()
            .setTopic(topicOf(partition)).setPartitions(List.of(indexOf(partition))));
        return controller.electLeaders(context(2), request).get().replicaElectionResults().get(0).partitionResult().get(0).errorCode();
    }

    short assign(int broker, int directory, String partition) throws Exception {
        var p = new AssignReplicasToDirsRequestData.PartitionData().setPartitionIndex(indexOf(partition));
        var topic = new AssignReplicasToDirsRequestData.TopicData().setTopicId(topicId(partition)).setPartitions(List.of(p));
        var to = new AssignReplicasToDirsRequestData.DirectoryData().setId(directory(broker, directory)).setTopics(List.of(topic));
        return controller.assignReplicasToDirs(context(0), new AssignReplicasToDirsRequestData()
            .setBrokerId(broker).setBrokerEpoch(epochOf(broker)).setDirectories(List.of(to)))
            .get().directories().get(0).topics().get(0).partitions().get(0).errorCode();
    }

    short feature(String[] nameAndLevel) throws Exception {
        var request = new UpdateFeaturesRequestData();
        request.featureUpdates().add(new UpdateFeaturesRequestData.FeatureUpdateKey()
            .setFeature(nameAndLevel[0]).setMaxVersionLevel(Short.parseShort(nameAndLevel[1])).setUpgradeType((byte) 1));
        return controller.updateFeatures(context(2), request).get().errorCode();
    }

    short unregister(int broker) throws Exception {
        controller.unregisterBroker(context(0), broker).get();
        return 0;
    }

    short step(List<String> words) throws Exception {
        String what = words.get(0), whom = words.size() > 1 ? words.get(1) : "";
        List<String> rest = words.subList(Math.min(2, words.size()), words.size());
        return switch (what) {
            case "begin", "snapshot" -> 0;
            case "register" -> register(Integer.parseInt(whom), rest.contains("crashed"));
            case "beat" -> beat(Integer.parseInt(whom), rest);
            case "unregister" -> unregister(Integer.parseInt(whom));
            case "topic" -> topic(whom, rest);
            case "partitions" -> partitions(whom, rest);
            case "config" -> config(whom, rest.get(0).split("="));
            case "isr" -> isr(whom, rest.get(0), rest.contains("recovering"));
            case "reassign" -> reassign(whom, numbers(rest.get(0)), rest.contains("same-factor"));
            case "cancel" -> reassign(whom, null, false);
            case "elect" -> elect(whom, rest.get(0));
            case "assign" -> assign(Integer.parseInt(whom), Integer.parseInt(rest.get(0)), rest.get(1));
            case "feature" -> feature(whom.split("="));
            default -> throw new IllegalArgumentException("no such step: " + what);
        };
    }

    // ---- what they leave ----

    String json(ApiMessageAndVersion record) throws Exception {
        ApiMessage message = record.message();
        Object node = Class.forName(message.getClass().getName() + "JsonConverter")
            .getMethod("write", message.getClass(), short.class).invoke(null, message, record.version());
        String text = node.toString();
        for (var name : names.entrySet()) text = text.replace(name.getKey(), name.getValue());
        return "  " + message.getClass().getSimpleName() + " " + record.version() + " " + text + "\n";
    }

    String play(String line) throws Exception {
        short error;
        try {
            error = step(List.of(line.split(" ")));
        } catch (ExecutionException e) {
            error = Errors.forException(e.getCause()).code();
        }
        List<String> out = new ArrayList<>();
        MetadataDelta delta = new MetadataDelta.Builder().setImage(image).build();
        for (; shown < quorum.logEndOffset(); shown++) {
            out.add(json(quorum.log.get(shown)));
            ApiMessage message = quorum.log.get(shown).message();
            if (!message.getClass().getSimpleName().endsWith("TransactionRecord")) delta.replay(message);
        }
        image = delta.apply(new MetadataProvenance(shown - 1, EPOCH, 0, true));
        if (line.equals("snapshot")) out.addAll(snapshot());
        sort(out);
        return (error == 0 ? "" : "  " + Errors.forCode(error) + "\n") + String.join("", out);
    }

    List<String> snapshot() throws Exception {
        RecordListWriter writer = new RecordListWriter();
        image.write(writer, new ImageWriterOptions.Builder(image).setLossHandler(loss -> { }).build());
        List<String> out = new ArrayList<>();
        for (ApiMessageAndVersion record : writer.records()) out.add(json(record));
        return out;
    }

    // Records of one kind that come together are in the order of a hash table, but for features: here they are sorted.
    static void sort(List<String> records) {
        for (int from = 0, to; from < records.size(); from = to) {
            String kind = records.get(from).split(" ")[2];
            for (to = from; to < records.size() && records.get(to).startsWith("  " + kind + " "); to++) { }
            if (!kind.equals("FeatureLevelRecord")) Collections.sort(records.subList(from, to));
        }
    }

    // One story; what was recorded before is left out, but for what is said to be ours ("!").
    static String story(List<String> lines) throws Exception {
        String[] head = lines.stream().filter(line -> line.startsWith("levels ")).findFirst().orElseThrow().split("[ -]");
        TreeMap<Short, ControllerTraces> all = new TreeMap<>();
        for (short level = Short.parseShort(head[1]); level <= Short.parseShort(head[2]); level++)
            all.put(level, new ControllerTraces(level, head.length > 3));
        StringBuilder out = new StringBuilder();
        for (String line : lines) {
            if (line.startsWith(" ")) continue;
            out.append(line).append("\n");
            if (!line.startsWith(">")) continue;
            TreeMap<Short, String> left = new TreeMap<>();
            for (var one : all.entrySet()) left.put(one.getKey(), one.getValue().play(line.substring(line.indexOf(' ') + 1)));
            if (line.startsWith(">> ")) continue;
            for (short from = left.firstKey(), to; from <= left.lastKey(); from = (short) (to + 1)) {
                for (to = from; left.get(from).equals(left.get((short) (to + 1))); to++) { }
                if (from != left.firstKey() || to != left.lastKey()) out.append(" " + from + "-" + to + ":\n");
                out.append(left.get(from));
            }
        }
        for (ControllerTraces one : all.values()) one.controller.close();
        return out.toString();
    }

    public static void main(String[] args) throws Exception {
        int status = 1; // a controller's thread would outlive an exception
        try {
            for (String path : args) Files.writeString(Path.of(path), story(Files.readAllLines(Path.of(path))));
            status = 0;
        } catch (Exception e) {
            e.printStackTrace();
        }
        System.exit(status);
    }
}
