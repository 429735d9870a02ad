import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Kafka's own Java clients as a subject of copies.ts: one pass over the input for each JSON line. */
public final class TransactionalCopier {
  public static void main(String[] arguments) throws Exception {
    ObjectMapper json = new ObjectMapper();
    JsonNode setup = json.readTree(arguments[0]);
    String bootstrap = setup.get("bootstrap").asText();
    String output = setup.get("output").asText();
    int outputPartitions = setup.get("outputPartitions").asInt();
    long longestPassNs = setup.get("longestPassMs").asLong() * 1_000_000;
    List<TopicPartition> input = List.of(new TopicPartition(setup.get("input").asText(), 0));
    Map<String, Object> reading = Map.of(
        "bootstrap.servers", bootstrap,
        "group.id", output,
        "isolation.level", "read_committed",
        "enable.auto.commit", false,
        "max.partition.fetch.bytes", setup.get("fetchBytes").asInt(),
        "receive.buffer.bytes", -1,
        "max.poll.records", setup.get("transactionRecords").asInt());
    Map<String, Object> writing = Map.of(
        "bootstrap.servers", bootstrap,
        "transactional.id", setup.get("transactionalId").asText(),
        "batch.size", 900_000,
        "send.buffer.bytes", -1,
        "max.request.size", 8 << 20,
        "retry.backoff.ms", 1);
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    String line = commands.readLine();
    for (int failures = 0; line != null; ) {
      try (var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer());
          var producer = new KafkaProducer<>(writing, new ByteArraySerializer(), new ByteArraySerializer())) {
        producer.initTransactions();
        consumer.assign(input);
        for (; line != null; line = commands.readLine(), failures = 0) {
          consumer.seekToBeginning(input);
          int records = 0;
          long startedAt = 0;
          while (records < setup.get("inputRecords").asInt() && (records == 0 || System.nanoTime() - startedAt < longestPassNs)) {
            ConsumerRecords<byte[], byte[]> batch = consumer.poll(Duration.ofSeconds(1));
            if (batch.isEmpty()) continue;
            if (records == 0) startedAt = System.nanoTime();
            producer.beginTransaction();
            for (ConsumerRecord<byte[], byte[]> record : batch) {
              record.value()[0] = 1;
              producer.send(new ProducerRecord<>(output, (int) (record.offset() % outputPartitions), null, record.value()));
            }
            producer.sendOffsetsToTransaction(batch.nextOffsets(), consumer.groupMetadata());
            producer.commitTransaction();
            records += batch.count();
          }
          Map<String, Object> pass = Map.of("records", records, "ms", (System.nanoTime() - startedAt) / 1e6);
          System.out.println(json.writeValueAsString(Map.of("event", "answer", "id", json.readTree(line).get("id").asInt(), "value", pass)));
        }
      } catch (KafkaException failure) {
        // With quick retries Kafka 4.1 now and then returns INVALID_TXN_STATE, which ends a producer. A new one begins the round again.
        if (++failures == 10) throw failure;
      }
    }
  }
}
