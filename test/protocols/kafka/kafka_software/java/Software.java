import java.time.Duration;
import java.util.Arrays;
import java.util.Locale;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Produced;

/** Programs for kafka_applications.py. Usage: Software word-count|regex [SETTING=VALUE ...] */
public class Software {
  /** Counts the words of the topic "lines" into "counts", until standard input ends. */
  static void countWords(Properties settings) throws Exception {
    StreamsBuilder builder = new StreamsBuilder();
    builder.stream("lines", Consumed.with(Serdes.String(), Serdes.String()))
        .flatMapValues(line -> Arrays.asList(line.toLowerCase(Locale.ROOT).split("\\W+")))
        .groupBy((key, word) -> word, Grouped.with(Serdes.String(), Serdes.String()))
        .count()
        .toStream()
        .mapValues(count -> count.toString())
        .to("counts", Produced.with(Serdes.String(), Serdes.String()));
    try (KafkaStreams streams = new KafkaStreams(builder.build(), settings)) {
      streams.setStateListener((state, before) -> {
        if (state == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(1);
      });
      streams.start();
      System.in.readAllBytes();
    }
  }

  /** Prints one record of the topics that match "sensor-.*", and commits the offset after it. */
  static void readByRegex(Properties settings) {
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(new SubscriptionPattern("sensor-.*"));
      var records = consumer.poll(Duration.ofMinutes(5));
      records.forEach(record -> System.out.println(record.value()));
      consumer.commitSync();
    }
  }

  public static void main(String[] arguments) throws Exception {
    Properties settings = new Properties();
    for (String setting : Arrays.copyOfRange(arguments, 1, arguments.length)) {
      String[] parts = setting.split("=", 2);
      settings.put(parts[0], parts[1]);
    }
    if (arguments[0].equals("word-count")) {
      countWords(settings);
    } else {
      readByRegex(settings);
    }
  }
}
