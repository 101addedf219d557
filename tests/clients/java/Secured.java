import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import javax.security.auth.callback.Callback;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.errors.AuthorizationException;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The suite `secured` of ../README.md. Key stores and trust stores are PEM, PKCS12 or JKS, depending on the file extension. */
public class Secured {
    private static final String MODULES = "org.apache.kafka.common.security.";
    private static final Map<String, String> TYPES = Map.of("pem", "PEM", "p12", "PKCS12", "jks", "JKS");

    /** Passes the token from the JAAS options to the client without validating it. */
    public static class Token implements AuthenticateCallbackHandler {
        private String text;

        @Override
        public void configure(Map<String, ?> configs, String mechanism, List<AppConfigurationEntry> entries) {
            text = (String) entries.get(0).getOptions().get("token");
        }

        @Override
        public void handle(Callback[] callbacks) {
            for (Callback callback : callbacks)
                if (callback instanceof OAuthBearerTokenCallback)
                    ((OAuthBearerTokenCallback) callback).token(new OAuthBearerToken() {
                        public String value() { return text; }
                        public Set<String> scope() { return Set.of(); }
                        public long lifetimeMs() { return System.currentTimeMillis() + 3600000; }
                        public String principalName() { return "unused"; }
                        public Long startTimeMs() { return null; }
                    });
        }

        @Override
        public void close() { }
    }

    private static void putStore(Properties to, String which, String path) {
        String type = TYPES.get(path.substring(path.length() - 3));
        to.put("ssl." + which + "store.type", type);
        to.put("ssl." + which + "store.location", path);
        if (!type.equals("PEM"))
            to.put("ssl." + which + "store.password", "changeit");
    }

    private static Properties settings(String caFile, String bootstrap, String mechanism, String user, String secret) {
        Properties found = new Properties();
        found.put("bootstrap.servers", bootstrap);
        found.put("max.block.ms", "30000");
        boolean hasCertificate = mechanism.equals("CERTIFICATE");
        found.put("security.protocol", hasCertificate ? "SSL" : "SASL_SSL");
        if (hasCertificate) {
            putStore(found, "trust", caFile.replaceAll("pem$", secret.substring(secret.length() - 3)));
            putStore(found, "key", secret);
            return found;
        }
        putStore(found, "trust", caFile);
        found.put("sasl.mechanism", mechanism);
        if (mechanism.equals("OAUTHBEARER")) {
            found.put("sasl.login.callback.handler.class", Token.class.getName());
            found.put("sasl.jaas.config", MODULES + "oauthbearer.OAuthBearerLoginModule required token=\"" + secret + "\";");
        } else {
            String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
            found.put("sasl.jaas.config", MODULES + module + " required username=\"" + user + "\" password=\"" + secret + "\";");
        }
        return found;
    }

    private static String attempt(Properties settings, String topic, String value) throws Exception {
        String step = "produce";
        try {
            long offset;
            try (KafkaProducer<String, String> producer =
                     new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
                offset = producer.send(new ProducerRecord<>(topic, 0, null, value)).get().offset();
            } catch (ExecutionException e) {
                throw (Exception) e.getCause();
            }
            step = "consume";
            try (KafkaConsumer<String, String> consumer =
                     new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
                TopicPartition partition = new TopicPartition(topic, 0);
                consumer.assign(List.of(partition));
                consumer.seek(partition, offset);
                ConsumerRecords<String, String> records = consumer.poll(Duration.ofSeconds(30));
                String got = records.isEmpty() ? "nothing" : records.iterator().next().value();
                return got.equals(value) ? "ok" : "read " + got;
            }
        } catch (AuthenticationException e) {
            return step + " authentication";
        } catch (AuthorizationException e) {
            return step + " authorization";
        }
    }

    public static void main(String[] arguments) throws Exception {
        BufferedReader cases = new BufferedReader(new InputStreamReader(System.in));
        for (String line = cases.readLine(); line != null; line = cases.readLine()) {
            String[] words = line.split("\t", -1);
            Properties settings = settings(arguments[0], words[0], words[1], words[2], words[3]);
            String outcome;
            try {
                outcome = attempt(settings, words[4], words[2] + " " + words[1]);
            } catch (Exception e) {
                outcome = e.toString().replaceAll("\\s+", " ");
            }
            System.out.println(outcome);
        }
    }
}
