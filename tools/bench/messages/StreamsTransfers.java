import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.Stores;

/**
 * Kafka Streams as a subject of transfers.ts: a debit in the store, a repartition, and a credit in the same store. A JSON line
 * with `credited` gets its response when so many credits are committed, and any other with the balances.
 */
public final class StreamsTransfers {
  static final ObjectMapper json = new ObjectMapper();
  static final AtomicLong credits = new AtomicLong();
  /** The offset of the last credit in each partition of the repartition topic. */
  static final Map<TopicPartition, Long> lastCredits = new ConcurrentHashMap<>();
  static String initial;

  static final class Debit extends ContextualProcessor<String, String, String, Integer> {
    public void process(Record<String, String> record) {
      JsonNode transfer = parse(record.value());
      int amount = transfer.get("amount").asInt();
      add(context().getStateStore("accounts"), record.key(), -amount);
      context().forward(record.withKey(transfer.get("to").asText()).withValue(amount));
    }
  }

  static final class Credit extends ContextualProcessor<String, Integer, Void, Void> {
    public void process(Record<String, Integer> record) {
      add(context().getStateStore("accounts"), record.key(), record.value());
      var place = context().recordMetadata().orElseThrow();
      lastCredits.put(new TopicPartition(place.topic(), place.partition()), place.offset());
      credits.incrementAndGet();
    }
  }

  static void add(KeyValueStore<String, String> store, String name, int amount) {
    String stored = store.get(name);
    ObjectNode state = (ObjectNode) parse(stored == null ? initial : stored);
    store.put(name, state.put("balance", state.get("balance").asInt() + amount).toString());
  }

  static JsonNode parse(String text) {
    try {
      return json.readTree(text);
    } catch (IOException failure) {
      throw new UncheckedIOException(failure);
    }
  }

  /** The group's offsets are committed in the transaction of the credits. */
  static boolean areCommitted(Admin admin, String application) throws Exception {
    var offsets = admin.listConsumerGroupOffsets(application).partitionsToOffsetAndMetadata().get();
    return lastCredits.entrySet().stream()
        .allMatch(last -> offsets.get(last.getKey()) != null && offsets.get(last.getKey()).offset() > last.getValue());
  }

  public static void main(String[] arguments) throws Exception {
    // The threads of Streams would keep a failed program alive.
    Thread.currentThread().setUncaughtExceptionHandler((thread, failure) -> {
      failure.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    JsonNode setup = parse(arguments[0]);
    String topic = setup.get("topic").asText();
    String application = setup.get("application").asText();
    int accounts = setup.get("accounts").asInt();
    initial = setup.get("state").toString();
    Map<String, Object> cluster = Map.of("bootstrap.servers", setup.get("bootstrap").asText());
    // A transfer of nothing stores each account.
    try (var producer = new KafkaProducer<>(cluster, new StringSerializer(), new StringSerializer())) {
      for (int index = 0; index < accounts; index++) {
        String name = "account-" + index;
        producer.send(new ProducerRecord<>(topic, name, json.writeValueAsString(Map.of("amount", 0, "to", name))));
      }
    }
    Properties config = new Properties();
    config.putAll(cluster);
    config.putAll(Map.of(
        "application.id", application, "state.dir", setup.get("folder").asText(), "processing.guarantee", "exactly_once_v2"));
    StreamsBuilder builder = new StreamsBuilder();
    builder.addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("accounts"), Serdes.String(), Serdes.String()));
    builder.stream(topic, Consumed.with(Serdes.String(), Serdes.String()))
        .process(Debit::new, "accounts")
        .repartition(Repartitioned.with(Serdes.String(), Serdes.Integer()).withNumberOfPartitions(setup.get("partitions").asInt()))
        .process(Credit::new, "accounts");
    KafkaStreams streams = new KafkaStreams(builder.build(), config);
    streams.start();
    Admin admin = Admin.create(cluster);
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    for (String line = commands.readLine(); line != null; line = commands.readLine()) {
      JsonNode command = parse(line);
      Map<String, Integer> balances = new HashMap<>();
      if (command.has("credited")) {
        while (credits.get() < accounts + command.get("credited").asLong() || !areCommitted(admin, application)) {
          if (streams.state() == KafkaStreams.State.ERROR) throw new IllegalStateException("Streams has failed");
          Thread.sleep(5);
        }
      } else {
        var query = StoreQueryParameters.fromNameAndType("accounts", QueryableStoreTypes.<String, String>keyValueStore());
        try (var all = streams.store(query).all()) {
          all.forEachRemaining(account -> balances.put(account.key, parse(account.value).get("balance").asInt()));
        }
      }
      System.out.println(json.writeValueAsString(Map.of("event", "answer", "id", command.get("id").asInt(), "value", balances)));
    }
    Runtime.getRuntime().halt(0);
  }
}
