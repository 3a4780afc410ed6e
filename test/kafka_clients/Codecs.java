import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.StringJoiner;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.record.internal.MemoryRecords;

/**
 * Decodes lines of "Message version hex" with Kafka's own codecs. Prints a line of JSON for each:
 * the fields and the message encoded again, the error, or null if the library lacks that version.
 */
public class Codecs {
  static byte[] bytes(ByteBuffer buffer) {
    byte[] bytes = new byte[buffer.remaining()];
    buffer.duplicate().get(bytes);
    return bytes;
  }

  static String json(Object value) throws ReflectiveOperationException {
    if (value instanceof MemoryRecords records) return json(records.buffer());
    if (value instanceof ByteBuffer buffer) return json(bytes(buffer));
    if (value instanceof byte[] bytes) return json(new String(bytes, StandardCharsets.US_ASCII));
    if (value instanceof String text) return '"' + text + '"';
    if (value instanceof Uuid id) {
      return String.format("\"%016x%016x\"", id.getMostSignificantBits(), id.getLeastSignificantBits());
    }
    if (value instanceof Iterable<?> elements) {
      StringJoiner array = new StringJoiner(",", "[", "]");
      for (Object element : elements) array.add(json(element));
      return array.toString();
    }
    if (!(value instanceof Message)) return String.valueOf(value);
    StringJoiner object = new StringJoiner(",", "{", "}");
    for (Field field : value.getClass().getDeclaredFields()) {
      // Private fields are the library's bookkeeping.
      if ((field.getModifiers() & (Modifier.STATIC | Modifier.PRIVATE)) != 0) continue;
      field.setAccessible(true);
      object.add(json(field.getName()) + ":" + json(field.get(value)));
    }
    return object.toString();
  }

  static String decode(String name, short version, byte[] encoded) throws ReflectiveOperationException {
    String type = "org.apache.kafka.common.message." + name + (name.matches(".*(Request|Response)") ? "Data" : "");
    ApiMessage message = (ApiMessage) Class.forName(type).getConstructor().newInstance();
    if (version < message.lowestSupportedVersion() || version > message.highestSupportedVersion()) return "null";
    try {
      message.read(new ByteBufferAccessor(ByteBuffer.wrap(encoded)), version);
      String again = HexFormat.of().formatHex(bytes(MessageUtil.toByteBufferAccessor(message, version).buffer()));
      return "{\"fields\":" + json(message) + ",\"encoded\":" + json(again) + "}";
    } catch (RuntimeException error) {
      return "{\"error\":" + json(error.toString().replace('"', '\'')) + "}";
    }
  }

  public static void main(String[] arguments) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.US_ASCII));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split(" ", -1);
      System.out.println(decode(words[0], Short.parseShort(words[1]), HexFormat.of().parseHex(words[2])));
    }
  }
}
