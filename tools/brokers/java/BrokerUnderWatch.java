import java.io.PrintStream;
import java.lang.reflect.Method;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * A Kafka node that formats its own data folder and does not outlive the process that started it.
 *
 * Arguments: the properties file; the node's folder; then, where the node is to be formatted first, what StorageTool
 * takes. One JVM does both where it can, because starting a second one costs as much as the broker itself.
 */
public final class BrokerUnderWatch {
  public static void main(String[] arguments) throws Exception {
    ParentWatch.start(Path.of(arguments[1]));
    String[] format = Arrays.copyOfRange(arguments, 2, arguments.length);
    if (format.length > 0) {
      int status = format(format);
      if (status != 0) System.exit(status);
    }
    kafka.Kafka.main(new String[] {arguments[0]});
  }

  private static int format(String[] arguments) throws Exception {
    Method execute;
    try {
      execute = kafka.tools.StorageTool.class.getMethod("execute", String[].class, PrintStream.class);
    } catch (NoSuchMethodException older) {
      // An older tool has only main(), which ends its JVM.
      String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
      List<String> command = new ArrayList<>(List.of(java, "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"));
      command.addAll(List.of("-cp", System.getProperty("java.class.path"), "kafka.tools.StorageTool"));
      command.addAll(List.of(arguments));
      return new ProcessBuilder(command).inheritIO().start().waitFor();
    }
    return (int) execute.invoke(null, arguments, System.out);
  }
}
