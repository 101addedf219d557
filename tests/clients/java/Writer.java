import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Produces the lines of its standard input, and fails if one is not acknowledged. Its arguments are the server, the topic and the partition. */
public class Writer {
    public static void main(String[] argument) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", argument[0]);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
             var lines = new Scanner(System.in)) {
            while (lines.hasNextLine())
                producer.send(new ProducerRecord<>(argument[1], Integer.valueOf(argument[2]), null, lines.nextLine())).get();
        }
    }
}
