/** Starts Zipkin's server from its executable archive. */
public class Software {
  public static void main(String[] arguments) throws Exception {
    org.springframework.boot.loader.launch.JarLauncher.main(arguments);
  }
}
