import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Kafka's own Java producer as a subject of writes.ts: commits one transaction after the other for as long as each JSON line says, and responds
 * with the time that each took, in ms.
 */
public final class TransactionalWriter {
  public static void main(String[] arguments) throws Exception {
    ObjectMapper json = new ObjectMapper();
    JsonNode setup = json.readTree(arguments[0]);
    String topic = setup.get("topic").asText();
    int records = setup.get("inFlight").asInt();
    byte[] value = new byte[setup.get("bytes").asInt()];
    new Random().nextBytes(value);
    List<Header> headers = new ArrayList<>();
    for (Map.Entry<String, JsonNode> header : setup.get("headers").properties()) {
      headers.add(new RecordHeader(header.getKey(), header.getValue().asText().getBytes(UTF_8)));
    }
    List<String> keys = new ArrayList<>();
    for (JsonNode key : setup.get("keys")) keys.add(key.asText());
    int sent = 0;
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", setup.get("bootstrap").asText(),
        "transactional.id", setup.get("transactionalId").asText(),
        "batch.size", setup.get("batchBytes").asInt(),
        "retry.backoff.ms", 1);
    ByteArraySerializer bytes = new ByteArraySerializer();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    String line = input.readLine();
    for (int failures = 0; line != null; ) {
      try (KafkaProducer<byte[], byte[]> producer = new KafkaProducer<>(settings, bytes, bytes)) {
        producer.initTransactions();
        for (; line != null; line = input.readLine(), failures = 0) {
          JsonNode command = json.readTree(line);
          List<Double> times = new ArrayList<>();
          long startedAt = System.nanoTime();
          long end = startedAt + command.get("ms").asLong() * 1_000_000;
          while (startedAt < end) {
            producer.beginTransaction();
            for (int left = records; left > 0; left--) {
              byte[] key = keys.isEmpty() ? null : keys.get(sent++ % keys.size()).getBytes(UTF_8);
              producer.send(new ProducerRecord<>(topic, null, key, value, headers.isEmpty() ? null : headers));
            }
            producer.commitTransaction();
            long endedAt = System.nanoTime();
            times.add((endedAt - startedAt) / 1e6);
            startedAt = endedAt;
          }
          System.out.println(json.writeValueAsString(Map.of("event", "answer", "id", command.get("id").asInt(), "value", times)));
        }
      } catch (KafkaException failure) {
        // With quick retries Kafka 4.1 now and then returns INVALID_TXN_STATE, which ends a producer. A new one begins the round again.
        if (++failures == 10) throw failure;
      }
    }
  }
}
