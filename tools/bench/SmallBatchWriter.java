import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Fills a topic of read-backlog.ts as live producers do: with compressed batches of two records of JSON. */
public final class SmallBatchWriter {
  private static final int PRODUCERS = 4;

  public static void main(String[] arguments) throws Exception {
    JsonNode setup = new ObjectMapper().readTree(arguments[0]);
    List<Callable<Void>> producers = new ArrayList<>();
    for (int index = 0; index < PRODUCERS; index++) {
      int first = index;
      producers.add(() -> write(setup, first));
    }
    var threads = Executors.newFixedThreadPool(PRODUCERS);
    try {
      for (var producer : threads.invokeAll(producers)) producer.get();
    } finally {
      threads.shutdown();
    }
  }

  private static Void write(JsonNode setup, int first) throws Exception {
    String topic = setup.get("topic").asText();
    int bytes = setup.get("bytes").asInt();
    // Only a flush ends a batch.
    Map<String, Object> config = Map.of(
        "bootstrap.servers", setup.get("bootstrap").asText(),
        "compression.type", setup.get("codec").asText(),
        "linger.ms", 60_000);
    Random random = new Random(first);
    try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
      for (int batch = first; batch < setup.get("records").asInt() / 2; batch += PRODUCERS) {
        producer.send(new ProducerRecord<>(topic, 0, null, order(random, bytes)));
        var last = producer.send(new ProducerRecord<>(topic, 0, null, order(random, bytes)));
        producer.flush();
        last.get();
      }
    }
    return null;
  }

  /** Its note is cut so that it has exactly `bytes`. */
  private static byte[] order(Random random, int bytes) {
    String text = "{\"id\":\"" + new UUID(random.nextLong(), random.nextLong())
        + "\",\"type\":\"order-placed\",\"customer\":\"customer-" + random.nextInt(100_000)
        + "\",\"cents\":" + random.nextInt(100_000)
        + ",\"at\":" + (1_700_000_000_000L + random.nextInt(1_000_000_000))
        + ",\"note\":\"leave the parcel with a neighbour if nobody opens, and send a message to the customer";
    return (text.substring(0, bytes - 2) + "\"}").getBytes(StandardCharsets.UTF_8);
  }
}
