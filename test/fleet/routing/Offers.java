import java.io.ByteArrayInputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.List;

/** Prints the responses to a POST, a chunked POST and a GET of each URL. By default HttpClient offers h2c with each. */
public class Offers {
  public static void main(String[] urls) throws Exception {
    var client = HttpClient.newBuilder().proxy(HttpClient.Builder.NO_PROXY).build();
    for (var url : urls) {
      var to = HttpRequest.newBuilder(URI.create(url));
      var chunks = BodyPublishers.ofInputStream(() -> new ByteArrayInputStream("y".getBytes()));
      for (var request : List.of(to.copy().POST(BodyPublishers.ofString("x")), to.copy().POST(chunks), to)) {
        System.out.println(client.send(request.build(), BodyHandlers.ofString()).body());
      }
    }
  }
}
