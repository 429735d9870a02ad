import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/** Kafka Streams as a subject of streams.ts. It restores a table whose changelog is the state topic, and asks each store for one key. */
public final class StreamsRestore {
  public static void main(String[] arguments) throws Exception {
    ObjectMapper json = new ObjectMapper();
    JsonNode setup = json.readTree(arguments[0]);
    Properties config = new Properties();
    config.putAll(Map.of(
        "bootstrap.servers", setup.get("bootstrap").asText(), "application.id", setup.get("application").asText(),
        "state.dir", setup.get("folder").asText(), "processing.guarantee", "exactly_once_v2",
        "topology.optimization", "reuse.ktable.source.topics"));
    StreamsBuilder builder = new StreamsBuilder();
    builder.table(setup.get("topic").asText(), Consumed.with(Serdes.String(), Serdes.ByteArray()), Materialized.as("accounts"));
    KafkaStreams streams = new KafkaStreams(builder.build(config), config);
    AtomicLong restored = new AtomicLong();
    streams.setGlobalStateRestoreListener(new StateRestoreListener() {
      public void onRestoreStart(TopicPartition partition, String store, long from, long to) {}

      public void onBatchRestored(TopicPartition partition, String store, long offset, long count) {
        restored.addAndGet(count);
      }

      public void onRestoreEnd(TopicPartition partition, String store, long total) {}
    });
    CompletableFuture<Boolean> runs = new CompletableFuture<>();
    streams.setStateListener((state, before) -> {
      if (state == KafkaStreams.State.RUNNING || state == KafkaStreams.State.ERROR) runs.complete(state == KafkaStreams.State.RUNNING);
    });
    streams.start();
    if (!runs.get()) System.exit(1);
    List<Integer> balances = new ArrayList<>();
    for (JsonNode name : setup.get("names")) {
      var query = StoreQueryParameters.fromNameAndType("accounts", QueryableStoreTypes.<String, byte[]>keyValueStore());
      byte[] state = streams.store(query.withPartition(balances.size())).get(name.asText());
      balances.add(state == null ? 0 : json.readTree(state).get("balance").asInt());
    }
    System.out.println(json.writeValueAsString(Map.of("event", "restored", "balances", balances, "records", restored.get())));
    // It ends with the subject, which kills it or closes this input.
    System.in.read();
    Runtime.getRuntime().halt(0);
  }
}
