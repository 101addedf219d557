import java.util.Properties;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.server.config.DynamicConfig;
import org.apache.kafka.server.config.QuotaConfig;

/** Prints the facts of tests/harness/kafka_release.py that no request lists completely: a name, a tab and a value in each line. */
public class Settings {
    public static void main(String[] arguments) throws Exception {
        Properties build = new Properties();

        build.load(ConfigDef.class.getResourceAsStream("/kafka/kafka-version.properties"));
        System.out.println("release\t" + build.getProperty("version"));
        for (ConfigDef.ConfigKey key : DynamicConfig.Broker.configKeys().values())
            printBrokerSetting(key);
        for (ConfigDef.ConfigKey key : kafka.server.KafkaConfig.configDef().configKeys().values())
            printBrokerSetting(key);
        for (String name : QuotaConfig.userAndClientQuotaConfigs().names())
            System.out.println("user quota " + name + "\taccepted");
        for (String name : QuotaConfig.ipConfigs().names())
            System.out.println("ip quota " + name + "\taccepted");
    }

    static void printBrokerSetting(ConfigDef.ConfigKey key) {
        boolean isStatic = DynamicConfig.Broker.nonDynamicProps().contains(key.name);
        String value = key.hasDefault() ? ConfigDef.convertToString(key.defaultValue, key.type) : null;

        System.out.println("broker setting " + key.name + "\t" + (isStatic ? "static" : "dynamic"));
        System.out.println("broker default " + key.name + "\t" + (value == null ? "" : value));
    }
}
