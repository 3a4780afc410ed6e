import io.grpc.*;
import io.grpc.stub.ClientCalls;
import io.grpc.xds.XdsChannelCredentials;
import java.io.*;
import java.util.Scanner;

/** For each line of input, makes one call to the target and prints the response or the error's code. */
public class Software implements MethodDescriptor.Marshaller<String> {
  public InputStream stream(String text) {
    return new ByteArrayInputStream(text.getBytes());
  }

  public String parse(InputStream bytes) {
    return new Scanner(bytes).nextLine();
  }

  public static void main(String[] arguments) {
    var channel = Grpc.newChannelBuilder(arguments[0], XdsChannelCredentials.create(InsecureChannelCredentials.create())).build();
    var method = MethodDescriptor.newBuilder(new Software(), new Software())
        .setType(MethodDescriptor.MethodType.UNARY).setFullMethodName("test.Who/Name").build();
    for (var input = new Scanner(System.in); input.hasNextLine(); input.nextLine()) {
      try {
        System.out.println(ClientCalls.blockingUnaryCall(channel, method, CallOptions.DEFAULT, ""));
      } catch (StatusRuntimeException error) {
        System.err.println(error.getStatus());
        System.out.println(error.getStatus().getCode());
      }
    }
  }
}
