import java.io.IOException;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.contract.*;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;

/** Runs Hadoop's file system contract tests against the URL in its argument. */
public class Software {
  static String url;

  static class Contract extends AbstractFSContract {
    Contract(Configuration settings) {
      super(settings);
      for (String option : new String[] {"is-case-sensitive", "supports-append", "supports-atomic-directory-delete", "supports-atomic-rename",
          "supports-seek", "supports-positioned-readable", "supports-strict-exceptions", "rename-returns-false-if-dest-exists",
          "rename-returns-false-if-source-missing", "create-visibility-delayed", "supports-concat", "supports-settimes"}) {
        settings.setBoolean("fs.contract." + option, true);
      }
    }

    public String getScheme() { return "webhdfs"; }
    public Path getTestPath() { return new Path("/contract/test"); }
    public FileSystem getTestFileSystem() throws IOException { return new Path(url).getFileSystem(getConf()); }
  }

  public static class Append extends AbstractContractAppendTest {
    protected AbstractFSContract createContract(Configuration settings) { return new Contract(settings); }
  }
  public static class Concat extends AbstractContractConcatTest {
    protected AbstractFSContract createContract(Configuration settings) { return new Contract(settings); }
  }
  public static class SetTimes extends AbstractContractSetTimesTest {
    protected AbstractFSContract createContract(Configuration settings) { return new Contract(settings); }
  }
  public static class Create extends AbstractContractCreateTest {
    protected AbstractFSContract createContract(Configuration settings) { return new Contract(settings); }
  }
  public static class Delete extends AbstractContractDeleteTest {
    protected AbstractFSContract createContract(Configuration settings) { return new Contract(settings); }
  }
  public static class Mkdir extends AbstractContractMkdirTest {
    protected AbstractFSContract createContract(Configuration settings) { return new Contract(settings); }
  }
  public static class Open extends AbstractContractOpenTest {
    protected AbstractFSContract createContract(Configuration settings) { return new Contract(settings); }
  }
  public static class Rename extends AbstractContractRenameTest {
    protected AbstractFSContract createContract(Configuration settings) { return new Contract(settings); }
  }
  public static class Seek extends AbstractContractSeekTest {
    protected AbstractFSContract createContract(Configuration settings) { return new Contract(settings); }
  }

  public static void main(String[] arguments) {
    url = arguments[0];
    var request = LauncherDiscoveryRequestBuilder.request().selectors(DiscoverySelectors.selectClasses(
        Append.class, Create.class, Delete.class, Mkdir.class, Open.class, Rename.class, Seek.class, Concat.class, SetTimes.class));
    var listener = new SummaryGeneratingListener();
    LauncherFactory.create().execute(request.build(), listener);
    var result = listener.getSummary();
    for (var failure : result.getFailures()) {
      System.out.println("failed " + failure.getTestIdentifier().getUniqueId() + ": " + failure.getException());
    }
    System.out.printf("passed %d of %d, skipped %d%n",
        result.getTestsSucceededCount(), result.getTestsFoundCount(), result.getTestsAbortedCount());
    System.exit(0);
  }
}
