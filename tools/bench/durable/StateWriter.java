import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringSerializer;

/** Fills a state topic for stored.ts: the first value for each account, and the second, if any, for those with an even number. */
public final class StateWriter {
  public static void main(String[] arguments) throws Exception {
    JsonNode setup = new ObjectMapper().readTree(arguments[0]);
    String topic = setup.get("topic").asText();
    int accounts = setup.get("accounts").asInt();
    int perTransaction = setup.get("perTransaction").asInt();
    // The cleaner must leave the tail alone while the measures run.
    try (Admin admin = Admin.create(Map.<String, Object>of("bootstrap.servers", setup.get("bootstrap").asText()))) {
      var lag = new AlterConfigOp(new ConfigEntry("min.compaction.lag.ms", "3600000"), AlterConfigOp.OpType.SET);
      admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, topic), List.of(lag))).all().get();
    }
    // Only the commit sends, so a transaction has one batch in each partition.
    Map<String, Object> config = Map.of(
        "bootstrap.servers", setup.get("bootstrap").asText(), "transactional.id", topic,
        "linger.ms", 10_000, "batch.size", 65_536, "max.request.size", 4_000_000, "retry.backoff.ms", 1);
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      var random = ThreadLocalRandom.current();
      for (int balance = 1; balance <= setup.get("values").size(); balance++) {
        String value = setup.get("values").get(balance - 1).asText();
        for (int index = 0; index < accounts; ) {
          producer.beginTransaction();
          for (int left = perTransaction; left > 0 && index < accounts; left--, index += balance) {
            String name = "account-" + index;
            String id = new UUID(random.nextLong(), random.nextLong()).toString();
            var record = new ProducerRecord<>(topic, name, value);
            for (JsonNode header : setup.get("headers")) {
              String text = header.get(1).asText().replace("$NAME", name).replace("$ID", id);
              record.headers().add(header.get(0).asText(), text.getBytes(UTF_8));
            }
            producer.send(record);
          }
          producer.commitTransaction();
        }
      }
    }
  }
}
