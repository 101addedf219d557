import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.Stores;

/**
 * Counts the numbers of the topic `numbers` by their last digit with Kafka Streams, and writes `DIGIT COUNT` to `counts`:
 * see ../README.md. Arguments: the broker's address, a state directory for this instance, and settings as key=value.
 */
public class Counts {
    static StreamsBuilder topology() {
        var texts = Serdes.String();
        var builder = new StreamsBuilder();
        builder.stream("numbers", Consumed.with(Serdes.ByteArray(), texts))
            .groupBy((key, number) -> number.substring(number.length() - 1), Grouped.with("digits", texts, texts))
            .count(Materialized.<String, Long>as(Stores.inMemoryKeyValueStore("counts")).withKeySerde(texts))
            .toStream().mapValues((digit, count) -> digit + " " + count).to("counts", Produced.with(texts, texts));
        return builder;
    }

    public static void main(String[] argument) {
        Properties settings = RoundTrip.properties(argument[0], "state.dir", argument[1], "application.id", "counts",
            "commit.interval.ms", 100, "session.timeout.ms", 6000, "heartbeat.interval.ms", 500);
        for (int i = 2; i < argument.length; i++)
            settings.put(argument[i].split("=", 2)[0], argument[i].split("=", 2)[1]);
        KafkaStreams streams = new KafkaStreams(topology().build(), settings);
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}
