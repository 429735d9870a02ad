import java.lang.reflect.Field;
import java.lang.reflect.Method;
import org.apache.kafka.clients.producer.KafkaProducer;

/** The producer id and epoch of a transactional producer, which it tells nobody, in a class that has moved between versions of Kafka. */
record ProducerPair(long producerId, short epoch) {
  static ProducerPair of(KafkaProducer<?, ?> producer) {
    try {
      Field manager = KafkaProducer.class.getDeclaredField("transactionManager");
      manager.setAccessible(true);
      Method current = manager.getType().getDeclaredMethod("producerIdAndEpoch");
      current.setAccessible(true);
      Object pair = current.invoke(manager.get(producer));
      return new ProducerPair(
          pair.getClass().getField("producerId").getLong(pair), pair.getClass().getField("epoch").getShort(pair));
    } catch (ReflectiveOperationException otherClient) {
      throw new IllegalStateException(otherClient);
    }
  }

  @Override
  public String toString() {
    return producerId + ":" + epoch;
  }
}
