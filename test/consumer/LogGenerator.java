import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Writes the logs of generated-logs.ts. The seed fixes the records and their order; only timestamps follow the clock. */
public final class LogGenerator {
  private static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4", "zstd");
  /** The first two are the keys of an abort marker and a commit marker. */
  private static final List<String> KEYS = List.of("\0\0\0\0", "\0\0\0\1", "", "a", "b", "c", "d", "e", "größe", "鍵");
  private static final List<String> HEADERS = List.of("trace", "trace", "", "größe", "constructor", "__proto__");
  private static final int STEPS = 200;
  private static final int LOGS_PER_STEP = 20;

  private final Random random;
  private final String compacted;
  private final List<TopicPartition> logs = new ArrayList<>();
  private final List<Writer> writers = new ArrayList<>();

  private final class Writer {
    final KafkaProducer<byte[], byte[]> producer;
    final boolean isTransactional;
    boolean isOpen;

    Writer(String bootstrap, String codec, boolean isTransactional) {
      Map<String, Object> config = new HashMap<>(
          Map.of("bootstrap.servers", bootstrap, "compression.type", codec, "linger.ms", 1_000, "retry.backoff.ms", 10));
      if (isTransactional) config.putAll(Map.of("transactional.id", compacted + codec, "transaction.timeout.ms", 600_000));
      this.isTransactional = isTransactional;
      producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
      if (isTransactional) producer.initTransactions();
    }

    void write(List<ProducerRecord<byte[], byte[]>> records) throws Exception {
      if (isTransactional && !isOpen) producer.beginTransaction();
      isOpen = isTransactional;
      List<Future<?>> sent = new ArrayList<>();
      for (var record : records) sent.add(producer.send(record));
      producer.flush();
      for (var one : sent) one.get();
    }

    void end(boolean commits) {
      if (!isOpen) return;
      if (commits) producer.commitTransaction();
      else producer.abortTransaction();
      isOpen = false;
    }
  }

  public static void main(String[] arguments) throws Exception {
    new LogGenerator(new ObjectMapper().readTree(arguments[0])).run();
    System.exit(0);
  }

  private LogGenerator(JsonNode setup) {
    random = new Random(setup.get("seed").asLong());
    compacted = setup.get("compacted").asText();
    for (JsonNode log : setup.get("logs")) logs.add(new TopicPartition(log.get("topic").asText(), log.get("partition").asInt()));
    for (boolean isTransactional : List.of(true, false)) {
      for (String codec : CODECS) writers.add(new Writer(setup.get("bootstrap").asText(), codec, isTransactional));
    }
  }

  private void run() throws Exception {
    for (int step = 0; step < STEPS; step++) {
      Writer writer = oneOf(writers);
      List<ProducerRecord<byte[], byte[]>> records = new ArrayList<>();
      for (int count = 0; count < LOGS_PER_STEP; count++) {
        TopicPartition log = oneOf(logs);
        for (int left = 1 + random.nextInt(6); left > 0; left--) records.add(record(log, -random.nextInt(300)));
      }
      writer.write(records);
      if (random.nextInt(3) == 0) writer.end(random.nextBoolean());
    }
    for (Writer writer : writers) writer.end(random.nextBoolean());
    // The cleaner spares the newest segment. A record from the future begins a new one. Its abort leaves a log that has
    // nothing to deliver behind the cleaned segments.
    writers.get(0).write(logs.stream().filter(log -> log.topic().equals(compacted)).map(log -> record(log, 600_000)).toList());
    writers.get(0).end(false);
  }

  private ProducerRecord<byte[], byte[]> record(TopicPartition log, int aheadMs) {
    boolean hasKey = random.nextInt(8) > 0 || log.topic().equals(compacted);
    byte[] key = oneOf(KEYS).getBytes(StandardCharsets.UTF_8);
    long timestamp = System.currentTimeMillis() + aheadMs;
    var record = new ProducerRecord<>(log.topic(), log.partition(), timestamp, hasKey ? key : null, value());
    for (int left = random.nextInt(4); left > 0; left--) record.headers().add(oneOf(HEADERS), value());
    return record;
  }

  private byte[] value() {
    int kind = random.nextInt(1_000);
    if (kind < 150) return null;
    // The largest values fill more than one block of snappy and lz4.
    byte[] value = new byte[kind < 200 ? 0 : kind < 999 ? random.nextInt(60) : 70_000];
    random.nextBytes(value);
    return value;
  }

  private <T> T oneOf(List<T> all) {
    return all.get(random.nextInt(all.size()));
  }
}
