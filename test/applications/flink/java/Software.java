import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Copies the topic "input" to "output" exactly once, with Flink's default producer settings. */
public class Software {
  public static void main(String[] arguments) throws Exception {
    var text = new SimpleStringSchema();
    var source = KafkaSource.<String>builder().setBootstrapServers(arguments[0]).setTopics("input")
        .setBounded(OffsetsInitializer.latest()).setValueOnlyDeserializer(text).build();
    var sink = KafkaSink.<String>builder().setBootstrapServers(arguments[0])
        .setRecordSerializer(KafkaRecordSerializationSchema.builder().setTopic("output").setValueSerializationSchema(text).build())
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE).setTransactionalIdPrefix("copy").build();
    var flink = StreamExecutionEnvironment.createLocalEnvironment(1);
    flink.enableCheckpointing(500);
    flink.fromSource(source, WatermarkStrategy.noWatermarks(), "input").sinkTo(sink);
    flink.execute();
    System.exit(0);
  }
}
