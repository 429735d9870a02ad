import java.nio.file.Path;
import org.apache.kafka.connect.mirror.MirrorMaker;

/** Runs the class behind connect-mirror-maker.sh, and ends with the process that started it. Takes a file of settings. */
public final class MirrorUnderWatch {
  public static void main(String[] arguments) {
    ParentWatch.start(Path.of(arguments[0]).getParent());
    MirrorMaker.main(arguments);
  }
}
