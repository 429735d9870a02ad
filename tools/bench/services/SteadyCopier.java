import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The plain exactly-once loop of Kafka's own Java clients, as a subject of copy-delay.ts. It ends with its standard input. */
public final class SteadyCopier {
  public static void main(String[] arguments) throws Exception {
    JsonNode setup = new ObjectMapper().readTree(arguments[0]);
    String bootstrap = setup.get("bootstrap").asText();
    String input = setup.get("input").asText();
    String output = setup.get("output").asText();
    Map<String, Object> reading = Map.of(
        "bootstrap.servers", bootstrap,
        "group.id", output,
        "isolation.level", "read_committed",
        "enable.auto.commit", false,
        "auto.offset.reset", "earliest");
    Map<String, Object> writing = Map.of(
        "bootstrap.servers", bootstrap,
        "transactional.id", setup.get("transactionalId").asText(),
        "retry.backoff.ms", 1);
    Thread watch = new Thread(() -> {
      new java.util.Scanner(System.in).hasNext();
      System.exit(0);
    });
    watch.setDaemon(true);
    watch.start();
    for (int failures = 0; ; ) {
      try (var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer());
          var producer = new KafkaProducer<>(writing, new ByteArraySerializer(), new ByteArraySerializer())) {
        producer.initTransactions();
        consumer.assign(consumer.partitionsFor(input).stream().map(one -> new TopicPartition(input, one.partition())).toList());
        for (; ; failures = 0) {
          var batch = consumer.poll(Duration.ofSeconds(1));
          if (batch.isEmpty()) continue;
          producer.beginTransaction();
          for (var record : batch) {
            byte[] value = new String(record.value(), UTF_8).toUpperCase(Locale.ROOT).getBytes(UTF_8);
            producer.send(new ProducerRecord<>(output, null, record.key(), value, record.headers()));
          }
          producer.sendOffsetsToTransaction(batch.nextOffsets(), consumer.groupMetadata());
          producer.commitTransaction();
        }
      } catch (KafkaException failure) {
        // With quick retries Kafka 4.1 now and then returns INVALID_TXN_STATE, which ends a producer.
        if (++failures == 10) throw failure;
      }
    }
  }
}
