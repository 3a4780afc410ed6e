import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.IntegerDeserializer;
import org.apache.kafka.common.serialization.IntegerSerializer;

/**
 * Kafka's own client at work until the standard input ends; e2e_kafka.py runs it.
 *
 * <p>usage: java Software ADDRESSES SECTION ...
 *
 * <p>java_client: numbers are written to a topic while two consumers of a group read them, which is told its partitions by its coordinator
 * (KIP-848). The second joins later, and names the topic by a pattern. Then the group must have seen all, and the topic must hold each
 * once, in its order.
 *
 * <p>share_group: three consumers share the numbers one by one (KIP-932). Some numbers are released when they come first, and must come
 * again; some are rejected. In the end each is done, and none twice.
 */
public class Software {
    static final int PARTITIONS = 3;
    static final Duration POLL = Duration.ofMillis(200);
    static final long PATIENCE_MS = 300_000;
    static final Set<Integer> seen = ConcurrentHashMap.newKeySet();
    static volatile boolean stopped;
    static volatile boolean done;

    /** With the default timeouts, a slow machine makes the client give up, or send a request again and find that its topic exists. */
    static Admin admin(String addresses) {
        return Admin.create(Map.of("bootstrap.servers", addresses, "request.timeout.ms", (int) PATIENCE_MS,
                "default.api.timeout.ms", (int) PATIENCE_MS));
    }

    static KafkaConsumer<byte[], Integer> consumer(String addresses, Map<String, Object> more) {
        Map<String, Object> settings = new HashMap<>(more);
        settings.put("bootstrap.servers", addresses);
        settings.put("auto.offset.reset", "earliest");
        return new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new IntegerDeserializer());
    }

    static Thread consume(String addresses, String topic, boolean byPattern) {
        Thread thread = new Thread(() -> {
            try (var consumer = consumer(addresses, Map.of("group.id", topic, "group.protocol", "consumer"))) {
                if (byPattern) {
                    consumer.subscribe(new SubscriptionPattern(topic.substring(0, 3) + ".*"));
                } else {
                    consumer.subscribe(List.of(topic));
                }
                while (!done) {
                    consumer.poll(POLL).forEach(record -> seen.add(record.value()));
                }
            }
        });
        thread.start();
        return thread;
    }

    static List<Integer> stored(String addresses, TopicPartition place) {
        List<Integer> found = new ArrayList<>();
        try (var reader = consumer(addresses, Map.of("enable.auto.commit", false))) {
            reader.assign(List.of(place));
            long end = reader.endOffsets(List.of(place)).get(place);
            long deadline = System.currentTimeMillis() + PATIENCE_MS;
            while (reader.position(place) < end && System.currentTimeMillis() < deadline) {
                for (ConsumerRecord<byte[], Integer> record : reader.poll(POLL)) {
                    found.add(record.value());
                }
            }
        }
        return found;
    }

    static String run(String addresses, String topic) throws Exception {
        try (Admin admin = admin(addresses)) {
            admin.createTopics(List.of(new NewTopic(topic, PARTITIONS, (short) 3))).all().get();
        }
        List<Thread> consumers = new ArrayList<>(List.of(consume(addresses, topic, false)));
        List<List<Integer>> sent = List.of(new ArrayList<>(), new ArrayList<>(), new ArrayList<>());
        int value = 0;
        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", addresses, "linger.ms", 5),
                new ByteArraySerializer(), new IntegerSerializer())) {
            List<Future<RecordMetadata>> answers = new ArrayList<>();
            for (; value <= 400 || !stopped; value++) {
                answers.add(producer.send(new ProducerRecord<>(topic, value % PARTITIONS, null, value)));
                sent.get(value % PARTITIONS).add(value);
                if (value % 20 == 0) {
                    Thread.sleep(50);
                }
                if (value == 200) {
                    consumers.add(consume(addresses, topic, true));
                }
                if (value == 400) {
                    System.out.println("ready " + topic);
                }
            }
            for (Future<RecordMetadata> answer : answers) {
                answer.get(PATIENCE_MS, TimeUnit.MILLISECONDS);
            }
        }
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        while (seen.size() < value && System.currentTimeMillis() < deadline) {
            Thread.sleep(50);
        }
        done = true;
        for (Thread thread : consumers) {
            thread.join();
        }
        if (seen.size() < value) {
            throw new AssertionError("the group has seen " + seen.size() + " of " + value);
        }
        for (int partition = 0; partition < PARTITIONS; partition++) {
            List<Integer> found = stored(addresses, new TopicPartition(topic, partition));
            if (!found.equals(sent.get(partition))) {
                throw new AssertionError("partition " + partition + " has " + found.size() + " of " + sent.get(partition).size());
            }
        }
        return value + " records";
    }

    static final int RELEASED = 7, REJECTED = 9, OF = 50;
    static final Set<Integer> finished = ConcurrentHashMap.newKeySet();
    static final Set<Integer> unsure = ConcurrentHashMap.newKeySet();
    static final Set<Integer> released = ConcurrentHashMap.newKeySet();
    static final Set<Integer> rejected = ConcurrentHashMap.newKeySet();
    static final List<String> wrong = Collections.synchronizedList(new ArrayList<>());
    static volatile boolean shared;

    /** What a consumer of a share group does with a number. Others are accepted by the next poll, as long as nothing else is said. */
    static AcknowledgeType judge(ConsumerRecord<byte[], Integer> record) {
        int value = record.value();
        int deliveries = record.deliveryCount().orElse((short) 0);
        if (deliveries < 1) {
            wrong.add(value + " does not say how often it was given");
        }
        if (value % OF == REJECTED) {
            rejected.add(value);
            return AcknowledgeType.REJECT;
        }
        if (value % OF == RELEASED && deliveries == 1) {
            released.add(value);
            return AcknowledgeType.RELEASE;
        }
        return AcknowledgeType.ACCEPT;
    }

    static Thread share(String addresses, String topic) {
        Thread thread = new Thread(() -> {
            Map<String, Object> settings =
                    Map.of("bootstrap.servers", addresses, "group.id", topic, "share.acknowledgement.mode", "explicit");
            try (var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new IntegerDeserializer())) {
                consumer.subscribe(List.of(topic));
                while (!shared) {
                    Map<Integer, AcknowledgeType> judged = new HashMap<>();
                    Map<TopicPartition, Set<Integer>> places = new HashMap<>();
                    for (ConsumerRecord<byte[], Integer> record : consumer.poll(POLL)) {
                        AcknowledgeType type = judge(record);
                        consumer.acknowledge(record, type);
                        judged.put(record.value(), type);
                        places.computeIfAbsent(new TopicPartition(topic, record.partition()), place -> new HashSet<>()).add(record.value());
                    }
                    consumer.commitSync().forEach((place, error) -> {
                        for (int value : places.getOrDefault(place.topicPartition(), Set.of())) {
                            if (judged.get(value) == AcknowledgeType.RELEASE) {
                                continue;
                            }
                            if (error.isPresent()) {  // a leader has died: nobody can say whether it took the word
                                unsure.add(value);
                            } else if (!finished.add(value)) {
                                wrong.add(value + " is done twice");
                            }
                        }
                    });
                }
            } catch (RuntimeException failure) {
                failure.printStackTrace();
                wrong.add(failure.toString());
            }
        });
        thread.start();
        return thread;
    }

    static void awaitMembers(Admin admin, String group, int wanted) throws InterruptedException {
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        for (int members = 0; members != wanted; Thread.sleep(100)) {
            try {
                members = admin.describeShareGroups(List.of(group)).all().get().get(group).members().size();
            } catch (ExecutionException none) {
                members = 0;  // nobody has joined yet
            }
            if (System.currentTimeMillis() > deadline) {
                throw new AssertionError("the group has " + members + " members");
            }
        }
    }

    static String runShared(String addresses, String topic) throws Exception {
        List<Thread> consumers = new ArrayList<>();
        int value = 0;
        try (Admin admin = admin(addresses);
                var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", addresses, "linger.ms", 5),
                        new ByteArraySerializer(), new IntegerSerializer())) {
            admin.createTopics(List.of(new NewTopic(topic, PARTITIONS, (short) 3))).all().get();
            for (int i = 0; i < 3; i++) {
                consumers.add(share(addresses, topic));
            }
            List<Future<RecordMetadata>> answers = new ArrayList<>();
            for (; value <= 400 || !stopped; value++) {
                answers.add(producer.send(new ProducerRecord<>(topic, value % PARTITIONS, null, value)));
                if (value % 20 == 0) {
                    Thread.sleep(50);
                }
                if (value == 400) {
                    awaitMembers(admin, topic, consumers.size());
                    System.out.println("ready " + topic);
                }
            }
            for (Future<RecordMetadata> answer : answers) {
                answer.get(PATIENCE_MS, TimeUnit.MILLISECONDS);
            }
        }
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        Set<Integer> done = new HashSet<>();
        while (done.size() < value && wrong.isEmpty() && System.currentTimeMillis() < deadline) {
            Thread.sleep(50);
            done.addAll(finished);
            done.addAll(unsure);
        }
        shared = true;
        for (Thread thread : consumers) {
            thread.join();
        }
        if (!wrong.isEmpty() || done.size() < value || released.isEmpty() || rejected.isEmpty()) {
            throw new AssertionError(done.size() + " of " + value + " are done; " + wrong);
        }
        return value + " records, " + released.size() + " released, " + rejected.size() + " rejected, " + unsure.size() + " unsure";
    }

    static void section(String addresses, String name) {
        String said;
        try {
            said = "ok " + name + " " + (name.equals("share_group") ? runShared(addresses, name) : run(addresses, name));
        } catch (Throwable failure) {
            failure.printStackTrace();
            said = "FAILED " + name + " " + failure;
        }
        System.out.println(said);
    }

    public static void main(String[] arguments) throws InterruptedException {
        Thread waits = new Thread(() -> {
            try {
                System.in.readAllBytes();
            } catch (IOException ended) {
                System.err.println(ended);
            }
            stopped = true;
        });
        waits.setDaemon(true);
        waits.start();
        List<Thread> sections = new ArrayList<>();
        for (String name : List.of(arguments).subList(1, arguments.length)) {
            sections.add(new Thread(() -> section(arguments[0], name)));
            sections.get(sections.size() - 1).start();
        }
        for (Thread section : sections) {
            section.join();
        }
        System.exit(0);
    }
}
